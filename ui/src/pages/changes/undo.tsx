import { useQuery } from '@tanstack/react-query';
import { Link } from '@tanstack/react-router';
import { Pencil, Undo2 } from 'lucide-react';
import { useEffect, useState } from 'react';
import { listChanges, maxUndo, previewOfUndo, undoChanges, type ChangeEvent } from '../../api/changes';
import { isChangeRequest } from '../../api/changerequests';
import { ApiError } from '../../api/errors';
import type { ChangerequestRequest, ConfigApplied } from '../../api/generated';
import type { Said } from '../../api/policy';
import { perform, type SecretsChoice } from '../../api/preview';
import { client } from '../../app/client';
import { useConsent } from '../../app/consent';
import { useAction } from '../../app/mutate';
import { NamespaceName } from '../../app/namespace';
import { usePreviews } from '../../app/preview';
import { useT } from '../../i18n';
import { errorText } from '../../i18n/errors';
import { Button } from '../../ui/button';
import { Checkbox } from '../../ui/choice';
import { Dialog } from '../../ui/dialog';
import { buttonLink, linkLook } from '../../ui/link';
import { Strip } from '../../ui/states';
import { Badge } from '../../ui/status';
import { say } from '../../ui/toast';
import { offerRepair } from '../configs/repair';
import { PreviewPane } from '../preview/preview';
import { actionName, deletes } from '../preview/words';
import { isConfig, isOfNamespace, isSet, laterThan, ruledApps, subjectName, undoable, type Row } from './rows';
import { sentence } from './sentence';
import { useWords } from './words';

interface Consented {
  said: Said;
  why: string | false;
}

/** One undo request. */
interface Step {
  events: ChangeEvent[];
  said: Said;
}

interface Outcome extends Step {
  changeRequest?: ChangerequestRequest;
  failure?: string;
  skipped?: string[];
}

const ofConfigs = (event: ChangeEvent) => isConfig(event) || isSet(event);
const writesConfigs = (event: ChangeEvent) => ofConfigs(event) || ruledApps(event).length > 0;

// A namespace policy applies to the resources in the namespace, not to the namespace itself.
const placeOf = (event: ChangeEvent) => (isOfNamespace(event) ? '' : (event.subject.namespaceId ?? ''));

// Splits an undo into requests. A request can cover the configs of only one namespace. A change request holds either
// those configs or a single change of intentions.
function stepsIn(events: ChangeEvent[], said: Said): Step[] {
  if (!said.propose) return [{ events, said }];
  return [
    { events: events.filter((event) => !writesConfigs(event)), said: { ...said, propose: undefined } },
    { events: events.filter(ofConfigs), said },
    ...events.filter((event) => ruledApps(event).length).map((event) => ({ events: [event], said })),
  ].filter((step) => step.events.length);
}

const refused = (error: unknown, key: string) => error instanceof ApiError && error.key === key;

async function take(step: Step, secrets: SecretsChoice | undefined, changedSince: (subject: string) => string): Promise<Outcome> {
  const undo = (said: Said) => perform<ConfigApplied>(undoChanges(step.events), { ...said, secrets });
  try {
    const answer = await undo(step.said).catch((error: unknown) => {
      // A change of intentions that touches no rules needs no change request.
      if (refused(error, 'review_empty') && !step.events.some(ofConfigs)) return undo({ ...step.said, propose: undefined });
      throw error;
    });
    return isChangeRequest(answer) ? { ...step, changeRequest: answer } : { ...step, skipped: answer.skipped };
  } catch (error) {
    return { ...step, failure: refused(error, 'changed_since') ? changedSince(String((error as ApiError).params.subject)) : errorText(error) };
  }
}

function Sentences({ events }: { events: ChangeEvent[] }) {
  const words = useWords();
  return (
    <ul className="list-disc space-y-0.5 pl-5 text-sm wrap-anywhere">
      {events.map((event) => (
        <li key={event.id}>{sentence(event, words)}</li>
      ))}
    </ul>
  );
}

function Consent({
  ns,
  events,
  approval,
  onChange,
}: {
  ns: string;
  events: ChangeEvent[];
  approval: boolean;
  onChange: (ns: string, consent: Consented) => void;
}) {
  const configs = events.some(writesConfigs);
  const { said, why, fields } = useConsent(ns, { approval, notes: configs || events.some((event) => event.subject.kind === 'description') });
  const { confirm, note } = said;
  // biome-ignore lint/correctness/useExhaustiveDependencies: onChange renders the parent, so depending on it would loop.
  useEffect(() => onChange(ns, { said: { confirm, note }, why }), [ns, confirm, note, why]);
  return (
    fields && (
      <fieldset className="min-w-0 rounded-lg border border-line p-3">
        <legend className="px-1 text-xs font-medium wrap-anywhere text-fg-2">
          <NamespaceName id={ns} />
        </legend>
        {fields}
      </fieldset>
    )
  );
}

function Report({ outcomes, onClose }: { outcomes: Outcome[]; onClose: () => void }) {
  const words = useT().changes.undo;
  return outcomes.map(({ events, changeRequest, failure, skipped = [] }) => (
    <div key={events[0]!.id} role={failure || skipped.length ? 'alert' : 'status'} className="flex flex-col gap-1.5">
      <div className="flex flex-wrap items-center gap-2 text-sm">
        {failure ? (
          <Badge level="bad">{words.failed}</Badge>
        ) : changeRequest ? (
          <Badge level="warn">{words.waits}</Badge>
        ) : skipped.length ? (
          <Badge level="bad">{words.partly}</Badge>
        ) : (
          <Badge level="ok">{words.undone}</Badge>
        )}
        {changeRequest && (
          <Link to="/ns/$ns/drafts/$name" params={{ ns: changeRequest.namespaceId, name: changeRequest.draftId }} onClick={onClose} className={linkLook}>
            {words.openRequest}
          </Link>
        )}
      </div>
      <Sentences events={events} />
      {failure && <Strip tone="bad">{failure}</Strip>}
      {skipped.length > 0 && <Strip tone="bad">{words.skipped(skipped.join('; '))}</Strip>}
    </div>
  ));
}

// Loads the later changes to the same subjects, regardless of the filters on the list behind the dialog.
function useLater(rows: Row[]) {
  const chosen = rows.flatMap(undoable);
  const common = (of: (event: ChangeEvent) => string | undefined) =>
    chosen.every((event) => of(event) === of(chosen[0]!)) ? chosen[0] && of(chosen[0]) : undefined;
  const asked = {
    from: Math.min(...chosen.map((event) => event.at)),
    namespaceId: common((event) => event.subject.namespaceId),
    name: common((event) => (isSet(event) ? undefined : event.subject.name)),
    kinds: [...new Set(chosen.map((event) => (isSet(event) ? 'config' : event.subject.kind)))].join(','),
    limit: 500,
  };
  const query = useQuery({ queryKey: ['later changes', asked], queryFn: () => listChanges(asked), gcTime: 0 });
  return laterThan(rows, query.data?.items ?? []);
}

// The lines that both the undo and a later change modify.
function Conflict({ error: { params }, config }: { error: ApiError; config: ChangeEvent | undefined }) {
  const words = useT().changes.undo;
  const { namespaceId: ns = '', groupName: group = '', name = String(params.subject), part } = config?.subject ?? {};
  const editor = part ? ({ to: '/ns/$ns/configs/$group/$name', search: { tab: 'gray' } } as const) : ({ to: '/ns/$ns/configs/$group/$name/edit' } as const);
  return (
    <div role="alert" className="flex flex-col gap-2">
      <Strip
        tone="bad"
        action={
          config && (
            <Link {...editor} params={{ ns, group, name }} className={buttonLink()}>
              <Pencil size={15} aria-hidden />
              {words.openEditor}
            </Link>
          )
        }
      >
        {words.conflict(name, String(params.line))}
      </Strip>
      <dl className="grid gap-2 sm:grid-cols-2">
        {(['current', 'restored'] as const).map((side) => (
          <div key={side} className="min-w-0 overflow-hidden rounded-lg border border-line">
            <dt className="border-b border-line bg-sunken px-3 py-1.5 text-xs text-fg-2">{words.sides[side]}</dt>
            <dd className="px-3 py-2 font-mono text-xs wrap-anywhere whitespace-pre-wrap">
              {String(params[side] ?? '') || <i className="font-sans text-fg-2">{words.noLines}</i>}
            </dd>
          </div>
        ))}
      </dl>
    </div>
  );
}

/** Previews an undo, performs it, and shows the outcome of each part. */
export function UndoDialog({ rows, onClose, onDone }: { rows: Row[]; onClose: () => void; onDone?: (undone: ChangeEvent[]) => void }) {
  const t = useT();
  const words = t.changes.undo;
  const later = useLater(rows);
  const [along, setAlong] = useState<string[]>([]); // a change that arrives while the dialog is open must be confirmed separately
  const [consents, setConsents] = useState<Record<string, Consented>>({});
  const [outcomes, setOutcomes] = useState<Outcome[]>();
  const included = later.filter((event) => along.includes(event.id));
  const events = [...included, ...rows.flatMap(undoable)].sort((a, b) => b.at - a.at);
  const staying = rows.flatMap((row) => row.events.filter((event) => !event.undoable && event.subject.kind !== 'draft'));
  const places = [...new Set(events.map(placeOf))];
  const eventsIn = (ns: string) => events.filter((event) => placeOf(event) === ns);
  const tooMany = places.some((ns) => eventsIn(ns).length > maxUndo) && words.tooMany(maxUndo);
  const preview = usePreviews(tooMany ? [] : places.map((ns) => previewOfUndo(eventsIn(ns))));
  const needsApproval = (ns: string) => preview.data?.[places.indexOf(ns)]?.requiresApproval ?? false;
  const steps = places.flatMap((ns) => stepsIn(eventsIn(ns), { ...consents[ns]?.said, propose: needsApproval(ns) || undefined }));
  const [direct, proposed] = [false, true].map((asks) => steps.filter((step) => Boolean(step.said.propose) === asks).flatMap((step) => step.events)) as [
    ChangeEvent[],
    ChangeEvent[],
  ];
  const action = useAction({
    run: async () => {
      const all: Outcome[] = [];
      for (const step of steps) all.push(await take(step, preview.secrets, words.changedSince));
      return all;
    },
    then: (all) => {
      void client.invalidateQueries(); // an undo can touch any page
      const complete = all.filter((one) => !one.failure && !one.changeRequest && !one.skipped?.length);
      if (all.some((one) => !one.failure)) onDone?.(complete.flatMap((one) => one.events));
      const applied = all.filter((one) => !one.failure && !one.changeRequest).flatMap((one) => one.events.filter(ofConfigs).map(placeOf));
      void offerRepair(preview.data?.flatMap((one, i) => (applied.includes(places[i]!) ? one.effects : [])) ?? []);
      if (complete.length < all.length) return setOutcomes(all);
      say(words.done(all.flatMap((one) => one.events).length));
      onClose();
    },
  });
  const conflict = refused(preview.error, 'undo_conflict') || refused(preview.error, 'changed_since') ? (preview.error as ApiError) : undefined;
  const ofConflict = later.filter((event) => subjectName(event) === conflict?.params.subject);
  const blocking = ofConflict.filter((event) => !included.includes(event));
  const offered = [...included, ...(blocking.every((event) => event.undoable) ? blocking : [])];
  const deletions = preview.data?.flatMap((one) => one.effects).filter(deletes) ?? [];
  const label = proposed.length
    ? direct.length
      ? words.both
      : t.changeRequests.submit
    : !deletions.length
      ? words.one
      : events.length === 1 && deletions.length === 1
        ? actionName(t, deletions[0]!)
        : t.preview.deleteMany(deletions.length);
  const why = tooMany || preview.why || places.map((ns) => consents[ns]?.why).find(Boolean);
  if (outcomes) {
    const again = outcomes.every((one) => one.failure);
    return (
      <Dialog
        open
        onClose={onClose}
        size="medium"
        title={words.result}
        footer={
          <>
            {again && (
              <Button
                onClick={() => {
                  setOutcomes(undefined);
                  preview.refetch();
                }}
              >
                {t.common.back}
              </Button>
            )}
            <Button key="close" autoFocus look="primary" onClick={onClose}>
              {t.common.close}
            </Button>
          </>
        }
      >
        <Report outcomes={outcomes} onClose={onClose} />
      </Dialog>
    );
  }
  return (
    <Dialog
      open
      sticky={action.isPending}
      onClose={() => action.isPending || onClose()}
      size="large"
      title={words.ask(events.length)}
      footer={
        <>
          <Button disabled={action.isPending} onClick={onClose}>
            {t.common.cancel}
          </Button>
          <Button writes look={deletions.length ? 'danger' : 'primary'} icon={Undo2} busy={action.isPending} why={why} onClick={() => action.mutate()}>
            {label}
          </Button>
        </>
      }
    >
      {(
        [
          [preview.data ? words.atOnce : words.selected, direct],
          [words.byApproval, proposed],
          [words.staying, staying],
        ] as const
      ).map(
        ([title, list]) =>
          list.length > 0 && (
            <div key={title} className="flex flex-col gap-1.5">
              <h3 className="text-sm font-semibold">{title}</h3>
              <Sentences events={list} />
            </div>
          ),
      )}
      {places.filter(Boolean).map((ns) => (
        <Consent
          key={ns}
          ns={ns}
          events={eventsIn(ns)}
          approval={needsApproval(ns)}
          onChange={(at, consent) => setConsents((old) => ({ ...old, [at]: consent }))}
        />
      ))}
      {conflict?.key === 'undo_conflict' ? (
        <Conflict error={conflict} config={ofConflict[0]} />
      ) : conflict ? (
        <div role="alert">
          <Strip tone="bad">{words.changedSince(String(conflict.params.subject))}</Strip>
        </div>
      ) : (
        <PreviewPane preview={preview} idle={tooMany} />
      )}
      {!action.isPending && (offered.length > 0 || blocking.length > 0) && (
        <div className="flex flex-col gap-1.5">
          {blocking.length > 0 && (
            <>
              <h3 className="text-sm font-semibold">{words.later}</h3>
              <Sentences events={blocking} />
            </>
          )}
          {offered.length > 0 && (
            <Checkbox
              checked={offered.length === included.length}
              onChange={(on) => setAlong(on ? offered.map((event) => event.id) : [])}
              label={words.takeLater(offered.length)}
            />
          )}
        </div>
      )}
      {!action.isPending && !preview.why && later.some((event) => isConfig(event) && !included.includes(event)) && <Strip tone="info">{words.laterKept}</Strip>}
    </Dialog>
  );
}
