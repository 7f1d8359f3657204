import { useState } from 'react';
import { ApiError } from '../../api/errors';
import type { Said } from '../../api/policy';
import { trafficKeys } from '../../api/traffic';
import { client } from '../../app/client';
import { useConsent } from '../../app/consent';
import { useAction } from '../../app/mutate';
import { useT } from '../../i18n';
import { Strip } from '../../ui/states';
import { Refusal } from '../rollouts/write';
import { ApproverWarning } from '../change-requests/approver';

interface Options {
  ns: string;
  notes: boolean;
  /** Whether the write is expected to change Sentinel or Dubbo rules. */
  changesRules: boolean;
  write: (said: Said) => Promise<unknown>;
  onClose: () => void;
}

const keyOf = (error: unknown) => (error instanceof ApiError ? error.key : '');

/**
 * A write of intentions. It needs approval only if it changes rules. If the server disagrees with that prediction, the
 * dialog follows the server.
 */
export function useLimitWrite({ ns, notes, changesRules, write, onClose }: Options) {
  const words = useT().callers;
  const [known, setKnown] = useState<boolean>();
  const consent = useConsent(ns, { notes, changeRequests: known ?? changesRules });
  const action = useAction({
    run: () => write(consent.said).finally(() => client.invalidateQueries({ queryKey: trafficKeys.all })),
    then: onClose,
    proposed: onClose,
    fail: (error) => {
      if (keyOf(error) === 'review_required' || keyOf(error) === 'review_empty') setKnown(keyOf(error) === 'review_required');
      return true;
    },
  });
  const turn = { review_required: words.needsApproval, review_empty: words.needsNone }[keyOf(action.error)];
  return {
    consent: {
      ...consent,
      fields: (
        <>
          {consent.said.propose && <ApproverWarning ns={ns} />}
          {consent.fields}
        </>
      ),
    },
    action,
    outcome: turn ? (
      <div role="alert">
        <Strip tone="info">{turn}</Strip>
      </div>
    ) : (
      <Refusal error={action.error} />
    ),
  };
}
