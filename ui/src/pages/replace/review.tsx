import { useQuery } from '@tanstack/react-query';
import { Link } from '@tanstack/react-router';
import { useEffect, useRef, useState } from 'react';
import { changeRequestKeys, isChangeRequest } from '../../api/changerequests';
import type { ChangerequestRequest, ConfigApplied, ReplaceChange } from '../../api/generated';
import { previewReplacement, replaceIn, type Replacement } from '../../api/keys';
import { listPolicies, policiesKey } from '../../api/policy';
import { perform } from '../../api/preview';
import { useNamespaceNames } from '../../app/namespace';
import { usePreviews } from '../../app/preview';
import { SaveDialog } from '../../form/dialog';
import { TextField } from '../../form/fields';
import { useForm } from '../../form/form';
import { useT } from '../../i18n';
import { errorText } from '../../i18n/errors';
import { Field, Input } from '../../ui/field';
import { linkLook } from '../../ui/link';
import { Card } from '../../ui/page';
import { Progress } from '../../ui/progress';
import { Loaded, Strip } from '../../ui/states';
import { State } from '../../ui/status';
import { PreviewPane } from '../preview/preview';
import { configOf, NamespaceName, SpaceWarning } from './parts';

/** The outcome of one namespace's change set. */
export type Outcome = { ns: string } & ({ applied: ConfigApplied } | { changeRequest: ChangerequestRequest } | { error: unknown });

function Problem({ change }: { change: ReplaceChange }) {
  const t = useT();
  return (
    change.problem && (
      <Strip tone="bad">
        <span className="font-medium">
          {configOf(change)}
          {change.grayName && ` (${t.gray.named(change.grayName)})`}
        </span>{' '}
        {t.byKey.problems[change.problem]}
      </Strip>
    )
  );
}

/**
 * Previews and applies a replacement. All namespaces are checked again first, and then each gets a change set or a
 * change request.
 */
export function ReviewDialog({ replacement, onClose, onDone }: { replacement: Replacement; onClose: () => void; onDone: (outcomes: Outcome[]) => void }) {
  const t = useT();
  const nameOf = useNamespaceNames();
  const query = useQuery({
    queryKey: ['replacement', replacement],
    queryFn: () => previewReplacement(replacement),
    staleTime: Infinity,
    gcTime: 0,
    retry: false,
  });
  const policies = useQuery({ queryKey: policiesKey, queryFn: listPolicies, staleTime: 0 });
  const [done, setDone] = useState(0);
  const problems = query.data?.changes.filter((one) => one.problem) ?? [];
  const spaces = [...new Set(query.data?.changes.filter((one) => one.lines.length).map((one) => one.namespaceId))];
  const writes = problems.length
    ? []
    : spaces.map((ns) => replaceIn(ns, { ...replacement, selection: replacement.selection.filter((one) => one.namespaceId === ns) }));
  const preview = usePreviews(writes);
  const asked = policies.data?.filter((one) => spaces.includes(one.namespaceId)) ?? [];
  const needsNote = asked.some((one) => one.noteRequired);
  const leaks = (note: string) =>
    Boolean(query.data?.secret) && [replacement.secretValue, replacement.secretReplacement.trim()].some((value) => value && note.includes(value));
  const form = useForm({
    initial: { note: '', confirmed: {} as Record<string, string> },
    rules: ({ note, confirmed }) => {
      const unconfirmed = asked.find((one) => one.protected && ![one.namespaceId, nameOf(one.namespaceId)].includes(confirmed[one.namespaceId] ?? ''));
      return {
        note: (leaks(note) && t.byKey.noteLeaks) || (needsNote && !note && t.policy.noteFirst),
        confirmed: unconfirmed && t.policy.typeFirst(nameOf(unconfirmed.namespaceId)),
      };
    },
    save: async ({ values: { note, confirmed } }) => {
      const { changes } = (await query.refetch({ throwOnError: true })).data!;
      if (changes.some((one) => one.problem)) return undefined;
      const outcomes: Outcome[] = [];
      for (const [i, ns] of spaces.entries()) {
        const said = {
          confirm: confirmed[ns] === nameOf(ns) ? ns : confirmed[ns],
          note: note || undefined,
          propose: preview.data![i]!.requiresApproval || undefined,
        };
        outcomes.push(
          await perform<ConfigApplied | ChangerequestRequest>(writes[i]!, said).then(
            (answer) => (isChangeRequest(answer) ? { ns, changeRequest: answer } : { ns, applied: answer }),
            (error: unknown) => ({ ns, error }),
          ),
        );
        setDone(outcomes.length);
      }
      return outcomes;
    },
    stale: [['configs'], ['config'], changeRequestKeys.all],
    then: (outcomes) => outcomes && onDone(outcomes),
  });
  const needApproval = preview.data?.filter((one) => one.requiresApproval).length ?? 0;
  const { confirmed } = form.typed;
  const why =
    ((!query.data || policies.isPending) && t.bulk.planning) ||
    (problems.length > 0 && t.byKey.blocked(problems.length)) ||
    (!spaces.length && t.bulk.nothing) ||
    preview.why;
  return (
    <SaveDialog
      form={form}
      size="large"
      sticky={form.busy}
      onClose={() => form.busy || onClose()}
      title={t.byKey.reviewTitle(new Set(replacement.selection.map(configOf)).size)}
      description={preview.data && t.byKey.reviewText(spaces.length - needApproval, needApproval)}
      submit={!needApproval ? t.byKey.replace : needApproval < spaces.length ? t.byKey.replaceAndSubmit : t.changeRequests.submit}
      why={why}
    >
      {form.busy && spaces.length > 1 && <Progress done={done} of={spaces.length} />}
      {problems.length > 0 && (
        <div role="alert">
          <Strip tone="bad">{t.byKey.blocked(problems.length)}</Strip>
        </div>
      )}
      <SpaceWarning value={replacement.secretReplacement} />
      <TextField form={form} name="note" label={needsNote ? t.policy.note : t.policy.noteOffered} required={needsNote} maxLength={500} />
      {asked
        .filter((one) => one.protected)
        .map(({ namespaceId: ns }) => (
          <Field key={ns} label={t.policy.type(nameOf(ns))}>
            {(props) => (
              <Input {...props} required value={confirmed[ns] ?? ''} onChange={(event) => form.set('confirmed', { ...confirmed, [ns]: event.target.value })} />
            )}
          </Field>
        ))}
      <Loaded query={query}>
        {({ secret }) => (
          <>
            {secret && <p className="text-sm text-fg-2">{t.byKey.secretDiff}</p>}
            {problems.map((change) => (
              <Problem key={`${configOf(change)} ${change.grayName}`} change={change} />
            ))}
            <PreviewPane preview={preview} />
          </>
        )}
      </Loaded>
    </SaveDialog>
  );
}

function Said({ outcome }: { outcome: Outcome }) {
  const t = useT();
  if ('error' in outcome) {
    return (
      <>
        <State level="bad">{t.byKey.failed}</State>
        <span className="wrap-anywhere">{errorText(outcome.error)}</span>
      </>
    );
  }
  if ('changeRequest' in outcome) {
    return (
      <>
        <State level="warn">{t.byKey.waits}</State>
        <Link to="/ns/$ns/drafts/$name" params={{ ns: outcome.ns, name: outcome.changeRequest.draftId }} className={linkLook}>
          {t.byKey.openRequest}
        </Link>
        <span className="text-fg-2">{t.byKey.stillOld}</span>
      </>
    );
  }
  const { done, skipped } = outcome.applied;
  const history: string = '/changes';
  return (
    <>
      <State level={skipped.length ? 'warn' : 'ok'}>{t.byKey.replaced(done)}</State>
      <Link to={history} search={{ ns: outcome.ns, kinds: 'config' } as never} className={linkLook}>
        {t.byKey.openChanges}
      </Link>
      {skipped.length > 0 && <span className="wrap-anywhere">{t.byKey.skipped(skipped.join('; '))}</span>}
    </>
  );
}

export function Outcomes({ outcomes }: { outcomes: Outcome[] }) {
  const t = useT();
  const card = useRef<HTMLDivElement>(null);
  useEffect(() => card.current?.focus(), [outcomes]); // the focused button is gone, and may have been far down the page
  return (
    <div ref={card} role="status" tabIndex={-1} className="scroll-mt-20 rounded-xl">
      <Card flush title={t.byKey.result}>
        <ul className="divide-y divide-line">
          {outcomes.map((outcome) => (
            <li key={outcome.ns} className="gutter flex flex-wrap items-center gap-x-4 gap-y-1 py-2.5 text-sm">
              <span className="w-full font-medium wrap-anywhere sm:w-40">
                <NamespaceName id={outcome.ns} />
              </span>
              <Said outcome={outcome} />
            </li>
          ))}
        </ul>
      </Card>
    </div>
  );
}
