import { useQuery } from '@tanstack/react-query';
import { Link } from '@tanstack/react-router';
import { Check, Pencil, Undo2, X } from 'lucide-react';
import { useState } from 'react';
import { decide, changeRequestKeys, getChangeRequest, type Verdict } from '../../api/changerequests';
import { ApiError } from '../../api/errors';
import type { ChangerequestView } from '../../api/generated';
import type { Guard } from '../../api/rollouts';
import { client } from '../../app/client';
import { useFailureGate } from '../../app/failure';
import { useNamespaceNames } from '../../app/namespace';
import { usePath } from '../../app/query';
import { hasInvalidSyntax, useSyntaxGate } from '../../app/syntax';
import { SaveDialog } from '../../form/dialog';
import { TextField } from '../../form/fields';
import { useForm } from '../../form/form';
import { useT } from '../../i18n';
import { spreadsFailure } from '../../lib/audience';
import { duration } from '../../lib/time';
import { Button } from '../../ui/button';
import { linkLook } from '../../ui/link';
import { Card, Facts, PageHead } from '../../ui/page';
import { Loaded, Strip } from '../../ui/states';
import { Time } from '../../ui/time';
import { complain } from '../../ui/toast';
import { PreviewView } from '../preview/preview';
import { GuardSummary } from '../rollouts/guard';
import { ApproverWarning } from './approver';
import { ChangeRequestState, useTitle } from './parts';
import { ResubmitDialog } from './resubmit';
import { RolloutOutcome, wroteRollout } from './rollout';

// The format of guardSettings.describe in service/governance/rollout.
const guardLine = /^If the new version fails: (do nothing|pause|roll back)(?: \(health path (?::(\d+))?(\/.*)\))?$/;
// The format of Configs.propose in service/governance/rollout.
const autoLine = /^Reach all clients over (\d+) seconds, and then promote without another approval$/;

/** Separates the guard of a proposed rollout from the other things that a change request does. */
function extrasOf({ also = [] }: ChangerequestView): { guard?: Guard; seconds?: number; others: string[] } {
  const [line, action, port, healthPath] = also.map((one) => guardLine.exec(one)).find(Boolean) ?? [];
  if (!line) return { others: also };
  const guard: Guard = {};
  if (action !== 'do nothing') guard.action = action === 'pause' ? 'hold' : 'back';
  if (healthPath) guard.healthPath = healthPath;
  if (port) guard.healthPort = Number(port);
  const [schedule, seconds = 0] = also.map((one) => autoLine.exec(one)).find(Boolean) ?? [];
  return { guard, seconds: Number(seconds), others: also.filter((one) => one !== line && one !== schedule) };
}

function Decision({ request, verdict, onClose }: { request: ChangerequestView; verdict: Verdict; onClose: () => void }) {
  const t = useT();
  const nameOf = useNamespaceNames();
  const ns = request.namespaceId;
  const { guard, seconds, others } = extrasOf(request);
  const isRollout = !others.length && request.configs.every((one) => one.grayName);
  // A promotion writes two versions of one config.
  const count = new Set(request.configs.map((one) => `${one.groupName} ${one.dataId}`)).size + others.length;
  const outcome = seconds
    ? t.auto.approval(duration(seconds))
    : isRollout
      ? t.changeRequests.approveRollout(nameOf(ns))
      : t.changeRequests.approveText(count, nameOf(ns));
  const syntax = useSyntaxGate(verdict === 'approve' && Boolean(request.preview && hasInvalidSyntax(request.preview)));
  const failure = useFailureGate(verdict === 'approve' && spreadsFailure(request.preview?.effects, Boolean(seconds)));
  const form = useForm({
    initial: { note: '' },
    save: ({ values }) => decide(request.draftId, verdict, values.note).finally(() => client.invalidateQueries({ queryKey: changeRequestKeys.all })),
    stale: [
      ['config', ns],
      ['configs', ns],
    ],
    then: onClose,
    fail: (error) => {
      if (!(error instanceof ApiError) || error.field) return false;
      complain(error); // this dialog closes if the request is no longer open
      return true;
    },
  });
  return (
    <SaveDialog
      form={form}
      onClose={onClose}
      title={t.changeRequests.verdicts[verdict]}
      description={verdict === 'approve' ? outcome : t.changeRequests.closeText}
      submit={t.changeRequests.verdicts[verdict]}
      why={syntax.why || failure.why}
    >
      {verdict === 'approve' && guard && <GuardSummary kind="config" guard={guard} />}
      <TextField form={form} name="note" label={t.changeRequests.comment} maxLength={500} />
      {syntax.field}
      {failure.field}
    </SaveDialog>
  );
}

function ChangeRequestDetails({ request }: { request: ChangerequestView }) {
  const t = useT();
  const [verdict, setVerdict] = useState<Verdict>();
  const [resubmitting, setResubmitting] = useState(false);
  const titleOf = useTitle();
  const open = request.state === 'open';
  const { guard, seconds = 0, others } = extrasOf(request);
  const refused = request.refusal ? t.errorKeys[request.refusal] : false;
  const stale = request.stale ? t.changeRequests.stale(request.stale.join(', ')) : false;
  return (
    <>
      <PageHead
        title={titleOf(request)}
        crumbs={
          <Link to="/ns/$ns/drafts" params={{ ns: request.namespaceId }} className={linkLook}>
            {t.changeRequests.title}
          </Link>
        }
        badges={<ChangeRequestState request={request} />}
        actions={
          !open ? (
            request.canResubmit && (
              <Button writes look="primary" icon={Pencil} onClick={() => setResubmitting(true)}>
                {t.changeRequests.resubmit.title}
              </Button>
            )
          ) : (
            <>
              {request.refusal === 'review_own' ? (
                <Button writes icon={Undo2} onClick={() => setVerdict('withdraw')}>
                  {t.changeRequests.verdicts.withdraw}
                </Button>
              ) : (
                <Button writes icon={X} why={refused} onClick={() => setVerdict('reject')}>
                  {t.changeRequests.verdicts.reject}
                </Button>
              )}
              <Button
                writes
                look="primary"
                icon={Check}
                why={refused || stale || (!request.preview && t.changeRequests.noPreview)}
                onClick={() => setVerdict('approve')}
              >
                {t.changeRequests.verdicts.approve}
              </Button>
            </>
          )
        }
      />
      <div className="flex flex-col gap-4 wrap-anywhere">
        {wroteRollout(request) && <RolloutOutcome request={request} />}
        {open && refused && <Strip tone="info">{refused}</Strip>}
        {open && request.refusal === 'review_own' && <ApproverWarning ns={request.namespaceId} />}
        {open && seconds > 0 && <Strip>{t.auto.approval(duration(seconds))}</Strip>}
        {stale && <Strip>{stale}</Strip>}
        {others.length > 0 && (
          <Strip>
            {t.changeRequests.also}
            <ul className="list-inside list-disc wrap-anywhere">
              {others.map((one) => (
                <li key={one}>{one}</li>
              ))}
            </ul>
          </Strip>
        )}
        {request.problem && <Strip tone="bad">{request.state === 'outdated' ? t.errorKeys.review_outdated : request.problem}</Strip>}
        <Card>
          <Facts
            items={[
              [
                t.changeRequests.author,
                <>
                  {request.author} · <Time at={request.created} />
                </>,
              ],
              request.decided !== undefined && [
                t.changeRequests.decidedBy,
                <>
                  {request.reviewer} · <Time at={request.decided} />
                </>,
              ],
              request.comment && [t.changeRequests.comment, request.comment],
            ]}
          />
        </Card>
        {guard && !wroteRollout(request) && (
          <Card title={t.guard.title}>
            <GuardSummary kind="config" guard={guard} />
          </Card>
        )}
        {request.preview ? (
          <PreviewView preview={request.preview} request={open ? 'open' : 'closed'} />
        ) : (
          <Strip tone="bad">{t.changeRequests.noPreview}</Strip>
        )}
      </div>
      {resubmitting && <ResubmitDialog request={request} onClose={() => setResubmitting(false)} />}
      {open && verdict && <Decision request={request} verdict={verdict} onClose={() => setVerdict(undefined)} />}
    </>
  );
}

/** Shows the changes of a change request and lets the user approve or reject it. */
export function ChangeRequestPage() {
  const t = useT();
  const { name } = usePath();
  const query = useQuery({ queryKey: [...changeRequestKeys.all, 'one', name], queryFn: () => getChangeRequest(name) });
  return (
    <Loaded query={query} title={t.changeRequests.one}>
      {(request) => <ChangeRequestDetails key={request.draftId} request={request} />}
    </Loaded>
  );
}
