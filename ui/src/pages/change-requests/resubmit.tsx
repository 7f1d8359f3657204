import { useQuery } from '@tanstack/react-query';
import { Eye, Send } from 'lucide-react';
import { useState } from 'react';
import { maskToken } from '../../api/config';
import { rebaseChangeRequest, resubmitChangeRequest, targetKey } from '../../api/changerequests';
import type { ChangerequestRebasedChange, ChangerequestRequest } from '../../api/generated';
import { useConsent } from '../../app/consent';
import { useSyntaxGate } from '../../app/syntax';
import { FormError } from '../../form/errors';
import { useForm } from '../../form/form';
import { useT } from '../../i18n';
import { settings } from '../../lib/settings';
import { Button } from '../../ui/button';
import { Checkbox } from '../../ui/choice';
import { CodeDiff, CodeEditor } from '../../ui/code/lazy';
import { cx } from '../../ui/cx';
import { Dialog } from '../../ui/dialog';
import { Loaded, Strip } from '../../ui/states';
import { Badge } from '../../ui/status';
import { nameOf } from './parts';
import { ApproverWarning } from './approver';

// After a conflict, editing starts from the current content, so that later changes are not lost by accident.
const initialText = (change: ChangerequestRebasedChange) => change.merged ?? change.current ?? change.proposed ?? '';

interface EditorProps {
  change: ChangerequestRebasedChange;
  edited: string | undefined;
  revealed: boolean;
  onEdit: (text: string | undefined) => void;
  onReveal: () => void;
  onInvalid: (invalid: boolean) => void;
}

function ChangeEditor({ change, edited, revealed, onEdit, onReveal, onInvalid }: EditorProps) {
  const t = useT();
  const words = t.changeRequests.resubmit;
  const [initial, type] = [initialText(change), change.type || 'text'];
  const text = edited ?? initial;
  if (change.proposed === null && !change.conflict) return <Strip tone="info">{words.deletion}</Strip>;
  return (
    <>
      {change.conflict && (
        <>
          <Strip>{words.conflictText}</Strip>
          <CodeDiff
            masks
            before={change.current ?? ''}
            after={change.proposed ?? ''}
            type={type}
            beforeTitle={t.preview.now}
            afterTitle={words.original}
            className="max-h-56 shrink-0"
          />
          <Checkbox label={words.keep} checked={edited !== undefined} onChange={(on) => onEdit(on ? text : undefined)} />
        </>
      )}
      {text.includes(maskToken) && (
        <Strip
          tone="info"
          action={
            !revealed && (
              <Button icon={Eye} why={edited !== undefined && t.secrets.dirty} onClick={onReveal}>
                {t.secrets.revealToEdit}
              </Button>
            )
          }
        >
          {t.secrets.replace}
        </Strip>
      )}
      <div className="min-h-64 flex-1 overflow-hidden rounded-lg border border-line">
        <CodeEditor
          value={text}
          type={type}
          label={t.config.contentOf(change.dataId)}
          original={change.current ?? undefined}
          hidden={!revealed && !initial.includes(maskToken) && settings.get().secrets ? t.config.secret : undefined}
          onProblems={(problems) => onInvalid(problems.some((problem) => problem.severity === 'error'))}
          onChange={(next) => onEdit(next === initial && (!change.conflict || edited === undefined) ? undefined : next)}
        />
      </div>
    </>
  );
}

/** Opens the changes of a closed change request, merged onto the current content, and submits them as a new request. */
export function ResubmitDialog({ request, onClose }: { request: ChangerequestRequest; onClose: () => void }) {
  const t = useT();
  const words = t.changeRequests.resubmit;
  const [revealed, setRevealed] = useState(false);
  const [selected, setSelected] = useState<string>();
  const [invalid, setInvalid] = useState<Record<string, boolean>>({});
  const syntax = useSyntaxGate(Object.values(invalid).includes(true));
  const query = useQuery({
    queryKey: ['rebase', request.draftId, revealed],
    queryFn: () => rebaseChangeRequest(request.draftId, !revealed),
    staleTime: 'static',
    gcTime: 0,
  });
  const changes = query.data?.changes ?? [];
  const consent = useConsent(request.namespaceId, { offer: true });
  const form = useForm({
    initial: { edits: {} as Record<string, string | undefined> },
    raw: ['edits'],
    save: async ({ values: { edits } }) => {
      // Edited content replaces a config, so it must be based on what is published now.
      const latest = await rebaseChangeRequest(request.draftId, true);
      const stale = changes.filter((change, i) => edits[targetKey(change)] !== undefined && latest.changes[i]?.currentMd5 !== change.currentMd5);
      if (stale.length) throw new Error(words.stale(stale.map((change) => change.dataId).join(', ')));
      return resubmitChangeRequest(request.draftId, edits, consent.said);
    },
    proposed: onClose,
  });
  const { edits } = form.typed;
  const editOf = (change: ChangerequestRebasedChange) => edits[targetKey(change)];
  const unresolved = changes.filter((change) => change.conflict && editOf(change) === undefined);
  const shown = changes.find((change) => targetKey(change) === selected) ?? changes.find((change) => change.conflict) ?? changes[0];
  const texts = Object.values(edits).filter((text) => text !== undefined);
  const why =
    (!query.data && t.states.loading) ||
    (unresolved.length > 0 && t.merge.left(unresolved.length)) ||
    (texts.some((text) => !text.trim()) && t.edit.empty) ||
    (texts.some((text) => text.includes(maskToken)) && t.secrets.inContent) ||
    syntax.why ||
    consent.why;
  return (
    <Dialog
      open
      sticky
      size="full"
      onClose={onClose}
      title={words.title}
      description={words.text}
      footer={
        <>
          <Button onClick={onClose}>{t.common.cancel}</Button>
          <Button writes look="primary" icon={Send} busy={form.busy} why={why} onClick={form.submit}>
            {t.changeRequests.submit}
          </Button>
        </>
      }
    >
      <FormError form={form} />
      <Loaded query={query}>
        {() => (
          <div className="grid flex-1 gap-4 lg:min-h-0 lg:grid-cols-[minmax(0,1fr)_20rem]">
            <div className="flex min-w-0 flex-col gap-2 lg:min-h-0 lg:overflow-y-auto">
              {shown && (
                <ChangeEditor
                  key={targetKey(shown)}
                  change={shown}
                  edited={editOf(shown)}
                  revealed={revealed}
                  onEdit={(text) => form.set('edits', { ...edits, [targetKey(shown)]: text })}
                  onInvalid={(is) => setInvalid((old) => ({ ...old, [targetKey(shown)]: is }))}
                  onReveal={() => setRevealed(true)}
                />
              )}
            </div>
            <div className="flex flex-col gap-4 text-sm max-lg:order-first lg:overflow-y-auto lg:p-1">
              <ApproverWarning ns={request.namespaceId} />
              {request.comment && <Strip tone="info">{words.comment(request.reviewer ?? '', request.comment)}</Strip>}
              <ul aria-label={words.configs} className="max-h-72 shrink-0 divide-y divide-line overflow-y-auto rounded-lg border border-line">
                {changes.map((change) => (
                  <li key={targetKey(change)}>
                    <button
                      type="button"
                      aria-pressed={change === shown}
                      onClick={() => setSelected(targetKey(change))}
                      className={cx(
                        'flex w-full items-center justify-between gap-2 px-3 py-2 text-left -outline-offset-2',
                        change === shown ? 'bg-selected' : 'hover:bg-hover',
                      )}
                    >
                      <span className="min-w-0 wrap-anywhere">{nameOf(change, t)}</span>
                      <span className="shrink-0">
                        {editOf(change) !== undefined ? (
                          <Badge level="info">{words.edited}</Badge>
                        ) : change.conflict ? (
                          <Badge level="bad">{words.conflict}</Badge>
                        ) : (
                          <Badge level="ok">{words.merged}</Badge>
                        )}
                      </span>
                    </button>
                  </li>
                ))}
              </ul>
              {consent.fields}
              {syntax.field}
            </div>
          </div>
        )}
      </Loaded>
    </Dialog>
  );
}
