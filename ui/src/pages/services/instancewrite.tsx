import { useState } from 'react';
import type { BrowseInstanceLine, ServicePreview } from '../../api/generated';
import { dryRun, perform, type Write } from '../../api/preview';
import { useAction, type Action } from '../../app/mutate';
import { useT } from '../../i18n';
import { Confirm } from '../../ui/confirm';
import { warningText } from '../preview/words';

interface Change {
  write: Write;
  /** The name of the action, for the confirmation. */
  label: string;
  /** The success message. */
  done: string;
  /** The preview that the user is asked to confirm. */
  preview?: ServicePreview;
}

const warningsOf = (preview?: ServicePreview) => preview?.effects.flatMap((effect) => effect.warnings ?? []) ?? [];

/** Changes an instance immediately, or after a confirmation if the server's preview has a warning. */
export function useInstanceWrite(row: BrowseInstanceLine, onDone?: () => void) {
  const t = useT();
  const [asking, setAsking] = useState<Change>();
  const options: Action<Change, ServicePreview | false> = {
    run: async ({ write, preview: confirmed }) => {
      const preview = confirmed ? undefined : await dryRun(write);
      if (preview && warningsOf(preview).length) return preview;
      await perform(write, {});
      return false;
    },
    then: (preview, change) => {
      setAsking(preview ? { ...change, preview } : undefined);
      if (!preview) onDone?.();
    },
    done: (preview, change) => (preview ? '' : change.done),
    stale: [
      ['instances', row.namespaceId],
      ['services', row.namespaceId],
    ],
  };
  const action = useAction(options);
  const submission = useAction({ ...options, fail: () => true }); // the form shows the error
  const dialog = asking && (
    <Confirm
      open
      onClose={() => setAsking(undefined)}
      title={t.instances.actionTitle(asking.label, 1)}
      submit={asking.label}
      busy={action.isPending}
      onConfirm={() => action.mutate(asking)}
    >
      <p className="font-medium">
        {row.serviceName} › {row.ip}:{row.port}
      </p>
      {warningsOf(asking.preview).map((warning) => (
        <p key={warning.key}>{warningText(t, warning)}</p>
      ))}
    </Confirm>
  );
  return { run: action.mutate, submit: submission.mutateAsync, busy: action.isPending, dialog };
}
