import { useState } from 'react';
import { ApiError } from '../../api/errors';
import type { IntentionEntry } from '../../api/generated';
import type { Said } from '../../api/policy';
import { trafficKeys } from '../../api/traffic';
import { client } from '../../app/client';
import { useConsent } from '../../app/consent';
import { useForm, type Editing, type Form, type Problems, type Submission } from '../../form/form';
import { useT } from '../../i18n';
import { Strip } from '../../ui/states';
import { ApproverWarning } from '../change-requests/approver';

interface Options<V> {
  ns: string;
  initial: V;
  edit?: Editing<V, IntentionEntry> | false;
  rules?: (values: V) => Problems<V>;
  notes: boolean;
  /** Whether the write is expected to change Sentinel or Dubbo rules. */
  changesRules: (values: V) => boolean;
  write: (said: Said, submission: Submission<V, IntentionEntry>) => Promise<unknown>;
  onClose: () => void;
}

const keyOf = (error: unknown) => (error instanceof ApiError ? error.key : '');

/**
 * A form that writes intentions. It needs approval only if it changes rules. If the server disagrees with that prediction, the
 * dialog follows the server.
 */
export function useLimitForm<V extends object>({ ns, notes, changesRules, write, onClose, ...options }: Options<V>) {
  const words = useT().callers;
  const [needsApproval, setNeedsApproval] = useState<boolean>();
  const form: Form<V, IntentionEntry> = useForm({
    ...options,
    save: (submission) => write(consent.said, submission).finally(() => client.invalidateQueries({ queryKey: trafficKeys.all })),
    then: onClose,
    proposed: onClose,
    fail: (error) => {
      if (keyOf(error) !== 'review_required' && keyOf(error) !== 'review_empty') return false;
      setNeedsApproval(keyOf(error) === 'review_required');
      return true;
    },
  });
  const consent = useConsent(ns, { notes, changeRequests: needsApproval ?? changesRules(form.values) });
  const fields = (
    <>
      {consent.said.propose && <ApproverWarning ns={ns} />}
      {consent.fields}
      {needsApproval !== undefined && (
        <div role="alert">
          <Strip tone="info">{needsApproval ? words.needsApproval : words.needsNone}</Strip>
        </div>
      )}
    </>
  );
  return { form, consent: { ...consent, fields } };
}
