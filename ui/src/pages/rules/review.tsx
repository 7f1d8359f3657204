import { useEffect, useState } from 'react';
import type { RulesDraft, RulesProblem } from '../../api/generated';
import { perform } from '../../api/preview';
import { previewRule, publishRule, ruleKeys, type Change } from '../../api/rules';
import { client } from '../../app/client';
import { usePreviewedWrite } from '../../app/preview';
import { useT } from '../../i18n';
import { errorText } from '../../i18n/errors';
import { Strip } from '../../ui/states';
import { PreviewDialog } from '../preview/preview';

interface Props {
  change: Change;
  draft: RulesDraft;
  onClose: () => void;
  onPublished: () => void;
}

function Review({ change, draft, onClose, onPublished }: Props) {
  const t = useT();
  const write = usePreviewedWrite(change.namespaceId, publishRule(change, draft.md5), {
    consent: { offer: true },
    // Refresh before the dialog closes, because the next edit needs the new digest.
    send: (request, said) => perform(request, said).finally(() => client.invalidateQueries({ queryKey: ruleKeys.all(change.namespaceId) })),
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
    <PreviewDialog
      write={write}
      title={t.edit.review}
      description={`${change.groupName} / ${change.dataId}`}
      submit={t.rules.publish}
      why={same}
      onClose={onClose}
    >
      {write.action.isError && (
        <div role="alert">
          <Strip tone="bad">{errorText(write.action.error)}</Strip>
        </div>
      )}
    </PreviewDialog>
  );
}

/** Manages publishing a rule change: the server validates it, and the user confirms the resulting content. */
export function useReview(onPublished: () => void) {
  const [problems, setProblems] = useState<RulesProblem[]>();
  const [passed, setPassed] = useState<{ change: Change; draft: RulesDraft }>();
  useEffect(() => {
    if (problems?.length) document.querySelector<HTMLElement>('[aria-invalid=true]')?.focus();
  }, [problems]);
  return {
    problems,
    forget: () => setProblems(undefined),
    start: async (change: Change) => {
      const draft = await previewRule(change);
      setProblems(draft.problems);
      if (!draft.problems.length) setPassed({ change, draft });
    },
    dialog: passed && <Review {...passed} onClose={() => setPassed(undefined)} onPublished={onPublished} />,
  };
}
