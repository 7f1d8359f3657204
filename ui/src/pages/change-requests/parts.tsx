import type { ChangerequestRequest, ChangerequestTarget } from '../../api/generated';
import { useT } from '../../i18n';
import type { Dictionary } from '../../i18n/dictionary';
import { Badge } from '../../ui/status';
import { RolloutState, wroteRollout } from './rollout';

const levels = {
  open: 'warn',
  approved: 'info',
  applying: 'info',
  applied: 'ok',
  failed: 'bad',
  outdated: 'unknown',
  rejected: 'bad',
  withdrawn: 'unknown',
} as const;

export const nameOf = ({ groupName, dataId, grayName }: ChangerequestTarget, t: Dictionary) =>
  `${groupName}/${dataId}${grayName ? ` (${t.gray.named(grayName)})` : ''}`;

/** Returns a function that titles a change request with its author's note, or else with its configs. */
export function useTitle() {
  const words = useT().changeRequests;
  return ({ note, configs }: ChangerequestRequest) =>
    note || words.changeOf(configs[0]?.dataId ?? '', new Set(configs.map((one) => `${one.groupName} ${one.dataId}`)).size - 1);
}

/** Shows the state of a change request, or of its rollout. Without lookUp, a rollout is shown only as approved. */
export function ChangeRequestState({ request, lookUp = true }: { request: ChangerequestRequest; lookUp?: boolean }) {
  const t = useT();
  if (wroteRollout(request)) return <RolloutState request={request} lookUp={lookUp} />;
  return <Badge level={levels[request.state]}>{t.changeRequests.states[request.state]}</Badge>;
}
