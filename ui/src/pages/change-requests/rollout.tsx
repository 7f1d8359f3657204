import { useQuery } from '@tanstack/react-query';
import { Link } from '@tanstack/react-router';
import { configKeys, listVersions } from '../../api/config';
import type { ChangerequestRequest } from '../../api/generated';
import { isAutomatic, rolloutQuery, statusInterval } from '../../api/rollouts';
import { useT } from '../../i18n';
import { guardFailure } from '../../lib/notes';
import { buttonLink } from '../../ui/link';
import { Strip } from '../../ui/states';
import { Badge } from '../../ui/status';
import { Time } from '../../ui/time';
import { failureText, pauseText } from '../configs/health';
import { GuardSummary } from '../rollouts/guard';
import { outcomeOf } from './outcome';

const levels = { unknown: 'info', running: 'gray', failing: 'bad', held: 'warn', back: 'bad', promoted: 'ok', replaced: 'unknown' } as const;

/** Reports whether a change request was applied to rollouts only, and so published nothing to all clients. */
export const wroteRollout = ({ state, configs }: ChangerequestRequest) => state === 'applied' && configs.length > 0 && configs.every((one) => one.grayName);

// The state is unknown if the request has several rollouts, or is not in the config's recent history.
function useRollout({ draftId, namespaceId, configs }: ChangerequestRequest, enabled: boolean) {
  const { groupName, dataId, grayName } = configs[0]!;
  const at = { ns: namespaceId, group: groupName, dataId };
  const { data } = useQuery({
    queryKey: [...configKeys.one(at), 'outcome', draftId],
    queryFn: async () => {
      const history = (await listVersions(at, 1, 100)).pageItems;
      const outcome = outcomeOf(draftId, history);
      // The status describes only the config's latest rollout.
      const isLatest = outcome && (!outcome.end || (outcome.end === history[0] && guardFailure(outcome.end)));
      return { outcome, status: isLatest ? await rolloutQuery(at).queryFn() : undefined };
    },
    enabled: enabled && configs.length === 1,
    refetchInterval: ({ state }) => state.data?.outcome?.state === 'running' && statusInterval,
  });
  const guarded = grayName === 'beta' ? data?.status : undefined;
  let state: keyof typeof levels = data?.outcome?.state ?? 'unknown';
  if (state === 'running' && !data?.status?.rollouts.some((one) => one.name === grayName)) state = 'unknown';
  if (state === 'running' && (guarded?.state === 'failing' || guarded?.state === 'held')) state = guarded.state;
  return { at, state, end: data?.outcome?.end, guard: guarded?.guard, status: guarded };
}

export function RolloutState({ request, lookUp }: { request: ChangerequestRequest; lookUp: boolean }) {
  const t = useT();
  const { state } = useRollout(request, lookUp);
  return <Badge level={levels[state]}>{{ ...t.guard.rolloutStates, ...t.changeRequests.rolloutStates }[state]}</Badge>;
}

/** Reports what became of a change request's rollout, and links to it. */
export function RolloutOutcome({ request }: { request: ChangerequestRequest }) {
  const t = useT();
  const { at, state, end, guard, status } = useRollout(request, true);
  const failed = guard?.stopped ? failureText(t, guard.stopped) : end && guardFailure(end);
  const texts = {
    ...t.changeRequests.outcomes,
    failing: t.guard.failing,
    held: pauseText(t, status),
    ...(isAutomatic(status) && { running: t.auto.advances }),
  };
  const link = (
    <Link
      to="/ns/$ns/configs/$group/$name"
      params={{ ns: at.ns, group: at.group, name: at.dataId }}
      search={end ? { tab: 'history', v: end.nid } : { tab: state === 'unknown' ? 'history' : 'gray' }}
      className={buttonLink()}
    >
      {t.rollouts.show}
    </Link>
  );
  return (
    <>
      <Strip tone={failed || state === 'failing' ? 'bad' : state === 'held' ? 'warn' : 'info'} action={link}>
        {end && (
          <>
            <Time at={end.at} /> ·{' '}
          </>
        )}
        {state === 'back' && failed ? t.guard.rolledBack(failed) : texts[state]}
      </Strip>
      {(state === 'running' || state === 'failing') && <GuardSummary kind="config" guard={guard} />}
    </>
  );
}
