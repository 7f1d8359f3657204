import type { ConfigsRolloutOne, RolloutConfigStop, RolloutHealthReport, RolloutInstanceHealth } from '../../api/generated';
import type { Cause } from '../../api/rollouts';
import { useT } from '../../i18n';
import type { Dictionary } from '../../i18n/dictionary';
import { ServiceLink } from '../../ui/link';
import { Card } from '../../ui/page';
import { Badge, State } from '../../ui/status';
import type { Column } from '../../ui/table';
import { addressOf } from '../explain/parts';

const maxDetails = 5; // instances for each version

const worstFirst = ['failed', 'starting', 'healthy', 'unguarded', 'stopped'] as const;
const levels = {
  failed: 'bad',
  starting: 'info',
  healthy: 'ok',
  unguarded: 'unknown',
  stopped: 'unknown',
  pending: 'unknown',
  unconfirmed: 'unknown',
} as const;
const verdictLevels = { healthy: 'ok', failing: 'bad', unknown: 'warn' } as const;
const byState = (a: RolloutInstanceHealth, b: RolloutInstanceHealth) => worstFirst.indexOf(a.state) - worstFirst.indexOf(b.state);

// Only an instance of the new version can lack a guard. The health of any other unmatched client is merely unknown.
const stateName = (t: Dictionary, state: keyof typeof levels, canary: boolean) => t.guard.states[state === 'unguarded' && !canary ? 'unknown' : state];

const stateLook = (state: keyof typeof levels, canary: boolean) =>
  state === 'unguarded' && canary ? ({ level: 'warn', className: 'text-warn' } as const) : { level: levels[state] };

// A canary that has not failed must not look healthy while the verdict is unknown.
function InstanceState({
  health,
  state,
  canary,
  count,
}: {
  health: RolloutHealthReport | undefined;
  state: keyof typeof levels;
  canary: boolean;
  count?: number;
}) {
  const t = useT();
  const shown = state === 'healthy' && canary && health?.verdict === 'unknown' ? 'unconfirmed' : state;
  return (
    <State {...stateLook(shown, canary)}>
      {stateName(t, shown, canary)} {count}
    </State>
  );
}

/** A cause in the user's language, or the server's message if its reason is unknown. */
export const causeText = (t: Dictionary, { reason = '', addresses = '', message = '' }: Cause) =>
  t.guard.causes[reason]?.(addresses, message.replace(/^[^:]*(: |$)/, ''), message) ?? message;

/** Explains why a rollout is paused. An automatic rollout can pause without a failure. */
export function pauseText(t: Dictionary, { guard, progress }: Pick<ConfigsRolloutOne, 'guard' | 'progress'> = {}): string {
  return guard?.stopped && !progress ? t.guard.paused(failureText(t, guard.stopped)) : `${t.auto.paused} ${causeText(t, progress ?? {})}`;
}

/** Names the instances that made the guard stop a rollout, and how they failed. */
export function failureText({ guard }: Dictionary, { addresses, fault = '', pathError }: RolloutConfigStop): string {
  const reason = guard.reasons[fault];
  return reason ? guard.withReason(addresses, reason, pathError && guard.pathError(pathError)) : addresses;
}

function Detail({ instance: one, sharesHost }: { instance: RolloutInstanceHealth; sharesHost: boolean }) {
  const t = useT().guard;
  const reason = one.reason ? t.reasons[one.reason] : one.state === 'healthy' ? t.unchecked : t.states[one.state];
  return (
    <li className="text-fg-2 wrap-anywhere">
      {one.serviceName && <ServiceLink ns={one.namespaceId!} group={one.groupName!} service={one.serviceName} tab="instances" className="mr-2 underline" />}
      <span className="font-mono text-xs">{sharesHost && one.port ? addressOf(one) : one.ip}</span> · {reason}
      {one.pathError && ` (${t.pathError(one.pathError)})`}
      {one.state === 'unguarded' && one.reason !== 'no_instance' && ` · ${t.excused}`}
    </li>
  );
}

function Side({ title, health, canary }: { title: string; health: RolloutHealthReport; canary: boolean }) {
  const t = useT();
  const tally = canary ? health.canary : health.others;
  const states = (['failed', 'healthy', 'pending', 'unguarded'] as const).filter((state) => tally[state] > 0);
  const instances = health.instances.filter((one) => one.canary === canary);
  const details = instances.filter((one) => one.reason !== 'no_instance' && (one.state !== 'healthy' || one.pathError)).sort(byState);
  const unmatched = instances.filter((one) => one.reason === 'no_instance').length;
  return (
    <div role="group" aria-label={title} className="flex min-w-0 flex-[1_1_16rem] flex-col gap-1.5 text-sm">
      <p className="text-xs font-medium text-fg-2">{title}</p>
      <p className="flex flex-wrap gap-x-5 gap-y-1 text-base font-semibold tabular-nums">
        {states.length === 0 && t.guard.noInstances}
        {states.map((state) => (
          <InstanceState key={state} health={health} state={state} canary={canary} count={tally[state]} />
        ))}
      </p>
      <ul className="flex flex-col gap-1.5 empty:hidden">
        {details.slice(0, maxDetails).map((one, i) => (
          <Detail key={i} instance={one} sharesHost={health.instances.some((other) => other !== one && other.ip === one.ip)} />
        ))}
        {details.length > maxDetails && <li className="text-fg-2">{t.plans.more(details.length - maxDetails)}</li>}
        {unmatched > 0 && <li className="text-fg-2">{t.guard.unmatched(unmatched)}</li>}
      </ul>
    </div>
  );
}

/** Shows the health of the instances that use a config, by version. rollouts is the number of running rollouts. */
export function HealthCard({ health, rollouts }: { health: RolloutHealthReport | undefined; rollouts: number }) {
  const t = useT();
  if (!health?.instances.length && !health?.verdict) return null;
  return (
    <Card title={t.guard.health} actions={health.verdict && <Badge level={verdictLevels[health.verdict]}>{t.guard.verdicts[health.verdict]}</Badge>}>
      {health.verdict === 'unknown' && <p className="mb-3 text-sm wrap-anywhere">{causeText(t, health)}</p>}
      <div className="flex flex-wrap gap-4">
        <Side title={rollouts > 1 ? t.rollouts.others : t.gray.formal} health={health} canary={false} />
        {(rollouts > 0 || health.instances.some((one) => one.canary)) && (
          <Side title={rollouts ? t.rollouts.fresh : t.repair.canaries} health={health} canary />
        )}
      </div>
      {health.truncated && <p className="mt-2 text-xs text-fg-2">{t.guard.truncated}</p>}
    </Card>
  );
}

/** A column with the health of each listener's instance, or of its worst instance if it has several. */
export function healthColumn<T extends { ip: string; app: string }>(t: Dictionary, health: RolloutHealthReport | undefined): Column<T> {
  const instances = health?.instances.toSorted(byState);
  return {
    key: 'health',
    title: t.guard.column,
    wide: true,
    width: '8rem',
    cell: (row) => {
      const found = instances?.find((one) => one.ip === row.ip && one.app === row.app);
      return found ? <InstanceState health={health} state={found.state} canary={found.canary} /> : '–';
    },
  };
}
