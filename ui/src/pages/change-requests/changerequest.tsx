import { useQuery } from '@tanstack/react-query';
import { Link } from '@tanstack/react-router';
import { Check, Pencil, Undo2, X } from 'lucide-react';
import { useState } from 'react';
import { decide, draftKeys, getDraft, type DraftView, type Verdict } from '../../api/drafts';
import type { Guard } from '../../api/rollouts';
import { client } from '../../app/client';
import { useFailureGate } from '../../app/failure';
import { useAct } from '../../app/mutate';
import { useNamespaceNames } from '../../app/namespace';
import { usePath } from '../../app/query';
import { hasInvalidSyntax, useSyntaxGate } from '../../app/syntax';
import { useT } from '../../i18n';
import { widensFailure } from '../../lib/audience';
import { duration } from '../../lib/time';
import { Button } from '../../ui/button';
import { FormDialog } from '../../ui/dialog';
import { Field, Input } from '../../ui/field';
import { linkLook } from '../../ui/link';
import { Card, Facts, PageHead } from '../../ui/page';
import { Loaded, Strip } from '../../ui/states';
import { Time } from '../../ui/time';
import { PreviewView } from '../preview/preview';
import { GuardSummary } from '../rollouts/guard';
import { ApproverWarning } from './approver';
import { DraftState, useTitle } from './parts';
import { ResubmitDialog } from './resubmit';
import { RolloutOutcome, wroteRollout } from './rollout';

// The format of guardSettings.describe in service/governance/rollout.
const guardLine = /^If the new version fails: (do nothing|pause|roll back)(?: \(health path (?::(\d+))?(\/.*)\))?$/;
// The format of Configs.propose in service/governance/rollout.
const autoLine = /^Reach all clients over (\d+) seconds, and then promote without another approval$/;

/** Separates the guard of a proposed rollout from the other things that a change request does. */
function extrasOf({ also = [] }: DraftView): { guard?: Guard; seconds?: number; others: string[] } {
  const [line, action, port, healthPath] = also.map((one) => guardLine.exec(one)).find(Boolean) ?? [];
  if (!line) return { others: also };
  const guard: Guard = {};
  if (action !== 'do nothing') guard.action = action === 'pause' ? 'hold' : 'back';
  if (healthPath) guard.healthPath = healthPath;
  if (port) guard.healthPort = Number(port);
  const [schedule, seconds = 0] = also.map((one) => autoLine.exec(one)).find(Boolean) ?? [];
  return { guard, seconds: Number(seconds), others: also.filter((one) => one !== line && one !== schedule) };
}

function Decision({ draft, verdict, onClose }: { draft: DraftView; verdict: Verdict; onClose: () => void }) {
  const t = useT();
  const nameOf = useNamespaceNames();
  const [note, setNote] = useState('');
  const ns = draft.namespaceId;
  const { guard, seconds, others } = extrasOf(draft);
  const isRollout = !others.length && draft.configs.every((one) => one.grayName);
  // A promotion writes two versions of one config.
  const count = new Set(draft.configs.map((one) => `${one.groupName} ${one.dataId}`)).size + others.length;
  const outcome = seconds ? t.auto.approval(duration(seconds)) : isRollout ? t.drafts.approveRollout(nameOf(ns)) : t.drafts.approveText(count, nameOf(ns));
  const syntax = useSyntaxGate(verdict === 'approve' && Boolean(draft.preview && hasInvalidSyntax(draft.preview)));
  const failure = useFailureGate(verdict === 'approve' && widensFailure(draft.preview?.effects, Boolean(seconds)));
  const act = useAct({
    run: () => decide(draft.draftId, verdict, note).finally(() => client.invalidateQueries({ queryKey: draftKeys.all })),
    stale: [
      ['config', ns],
      ['configs', ns],
    ],
    then: onClose,
  });
  return (
    <FormDialog
      open
      onClose={onClose}
      title={t.drafts.verdicts[verdict]}
      description={verdict === 'approve' ? outcome : t.drafts.closeText}
      submit={t.drafts.verdicts[verdict]}
      why={syntax.why || failure.why}
      busy={act.isPending}
      onSubmit={() => act.mutate()}
    >
      {verdict === 'approve' && guard && <GuardSummary kind="config" guard={guard} />}
      <Field label={t.drafts.comment}>{(props) => <Input {...props} maxLength={500} value={note} onChange={(event) => setNote(event.target.value)} />}</Field>
      {syntax.field}
      {failure.field}
    </FormDialog>
  );
}

function Review({ draft }: { draft: DraftView }) {
  const t = useT();
  const [verdict, setVerdict] = useState<Verdict>();
  const [resubmitting, setResubmitting] = useState(false);
  const titleOf = useTitle();
  const open = draft.state === 'open';
  const { guard, seconds = 0, others } = extrasOf(draft);
  const refused = draft.refusal ? t.errorKeys[draft.refusal] : false;
  const stale = draft.stale ? t.drafts.stale(draft.stale.join(', ')) : false;
  return (
    <>
      <PageHead
        title={titleOf(draft)}
        crumbs={
          <Link to="/ns/$ns/drafts" params={{ ns: draft.namespaceId }} className={linkLook}>
            {t.drafts.title}
          </Link>
        }
        badges={<DraftState draft={draft} />}
        actions={
          !open ? (
            draft.canResubmit && (
              <Button writes look="primary" icon={Pencil} onClick={() => setResubmitting(true)}>
                {t.drafts.resubmit.title}
              </Button>
            )
          ) : (
            <>
              {draft.refusal === 'review_own' ? (
                <Button writes icon={Undo2} onClick={() => setVerdict('withdraw')}>
                  {t.drafts.verdicts.withdraw}
                </Button>
              ) : (
                <Button writes icon={X} why={refused} onClick={() => setVerdict('reject')}>
                  {t.drafts.verdicts.reject}
                </Button>
              )}
              <Button writes look="primary" icon={Check} why={refused || stale || (!draft.preview && t.drafts.noPreview)} onClick={() => setVerdict('approve')}>
                {t.drafts.verdicts.approve}
              </Button>
            </>
          )
        }
      />
      <div className="flex flex-col gap-4 wrap-anywhere">
        {wroteRollout(draft) && <RolloutOutcome draft={draft} />}
        {open && refused && <Strip tone="info">{refused}</Strip>}
        {open && draft.refusal === 'review_own' && <ApproverWarning ns={draft.namespaceId} />}
        {open && seconds > 0 && <Strip>{t.auto.approval(duration(seconds))}</Strip>}
        {stale && <Strip>{stale}</Strip>}
        {others.length > 0 && (
          <Strip>
            {t.drafts.also}
            <ul className="list-inside list-disc wrap-anywhere">
              {others.map((one) => (
                <li key={one}>{one}</li>
              ))}
            </ul>
          </Strip>
        )}
        {draft.problem && <Strip tone="bad">{draft.state === 'outdated' ? t.errorKeys.review_outdated : draft.problem}</Strip>}
        <Card>
          <Facts
            items={[
              [
                t.drafts.author,
                <>
                  {draft.author} · <Time at={draft.created} />
                </>,
              ],
              draft.decided !== undefined && [
                t.drafts.decidedBy,
                <>
                  {draft.reviewer} · <Time at={draft.decided} />
                </>,
              ],
              draft.comment && [t.drafts.comment, draft.comment],
            ]}
          />
        </Card>
        {guard && !wroteRollout(draft) && (
          <Card title={t.guard.title}>
            <GuardSummary kind="config" guard={guard} />
          </Card>
        )}
        {draft.preview ? <PreviewView preview={draft.preview} request={open ? 'open' : 'closed'} /> : <Strip tone="bad">{t.drafts.noPreview}</Strip>}
      </div>
      {resubmitting && <ResubmitDialog draft={draft} onClose={() => setResubmitting(false)} />}
      {open && verdict && <Decision draft={draft} verdict={verdict} onClose={() => setVerdict(undefined)} />}
    </>
  );
}

/** Shows the changes of a change request and lets the user approve or reject it. */
export function DraftPage() {
  const t = useT();
  const { name } = usePath();
  const query = useQuery({ queryKey: [...draftKeys.all, 'one', name], queryFn: () => getDraft(name) });
  return (
    <Loaded query={query} title={t.drafts.one}>
      {(draft) => <Review key={draft.draftId} draft={draft} />}
    </Loaded>
  );
}
