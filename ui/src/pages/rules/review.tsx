import { useEffect, useState } from 'react';
import { absent, previewRule, publishRule, ruleKeys, type Change, type Draft, type Problem, type RuleKind } from '../../api/rules';
import { client } from '../../app/client';
import { useConsent } from '../../app/consent';
import { useAct } from '../../app/mutate';
import { useT } from '../../i18n';
import { errorText } from '../../i18n/errors';
import { CodeDiff } from '../../ui/code/lazy';
import { FormDialog } from '../../ui/dialog';
import { Strip } from '../../ui/states';

interface Props {
  kind: RuleKind;
  change: Change;
  draft: Draft;
  onClose: () => void;
  onPublished: () => void;
}

function Review({ kind, change, draft, onClose, onPublished }: Props) {
  const t = useT();
  const consent = useConsent(change.namespaceId, { offer: true, drafts: true });
  const publish = useAct({
    // Refresh before the dialog closes, because the next edit needs the new digest.
    run: () => publishRule(change, draft.md5, consent.said).finally(() => client.invalidateQueries({ queryKey: ruleKeys.all(change.namespaceId) })),
    done: t.rules.published(change.dataId),
    stale: [['config', change.namespaceId]],
    then: () => {
      onClose();
      onPublished();
    },
    fail: () => true,
  });
  const same = draft.before === draft.content && t.rules.unchanged;
  return (
    <FormDialog
      open
      size="large"
      title={t.edit.review}
      description={`${change.groupName} / ${change.dataId}`}
      submit={consent.submit ?? t.rules.publish}
      busy={publish.isPending}
      why={same || consent.why}
      onClose={onClose}
      onSubmit={() => publish.mutate()}
    >
      {publish.isError && (
        <div role="alert">
          <Strip tone="bad">{errorText(publish.error)}</Strip>
        </div>
      )}
      <CodeDiff
        before={draft.before}
        after={draft.content}
        type={kind.format}
        beforeTitle={draft.md5 === absent ? t.history.nothing : t.edit.publishedNow}
        afterTitle={t.edit.yours}
        className="h-80"
      />
      {consent.fields}
    </FormDialog>
  );
}

/** Manages publishing a rule change: the server validates it, and the user confirms the resulting content. */
export function useReview(kind: RuleKind, onPublished: () => void) {
  const [problems, setProblems] = useState<Problem[]>();
  const [passed, setPassed] = useState<{ change: Change; draft: Draft }>();
  const preview = useAct({
    run: previewRule,
    then: (draft, change) => {
      setProblems(draft.problems);
      if (!draft.problems.length) setPassed({ change, draft });
    },
  });
  useEffect(() => {
    if (problems?.length) document.querySelector<HTMLElement>('[aria-invalid=true]')?.focus();
  }, [problems]);
  return {
    problems,
    forget: () => setProblems(undefined),
    start: (change: Change) => preview.mutate(change),
    busy: preview.isPending,
    dialog: passed && <Review kind={kind} {...passed} onClose={() => setPassed(undefined)} onPublished={onPublished} />,
  };
}
