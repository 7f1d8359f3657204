import { useQuery } from '@tanstack/react-query';
import type { ServiceRef } from '../../api/catalog';
import { ApiError } from '../../api/errors';
import type { RolloutPart, RolloutTraffic } from '../../api/generated';
import { perform, type Write } from '../../api/preview';
import { getTraffic, serviceRolloutKeys } from '../../api/servicerollouts';
import { trafficKeys } from '../../api/traffic';
import { client } from '../../app/client';
import { usePreviewedWrite } from '../../app/preview';
import type { Form } from '../../form/form';
import { useT } from '../../i18n';
import { Shares } from '../../ui/shares';
import { Strip } from '../../ui/states';
import { State, type Level } from '../../ui/status';
import { useServiceRef, usePolling } from '../services/catalogparts';
import { Warnings } from '../preview/effect';

export const refOf = ({ namespaceId, groupName, serviceName }: ServiceRef): ServiceRef => ({ namespaceId, groupName, serviceName });

/** Loads the traffic distribution of the current service. */
export function useTraffic() {
  const ref = useServiceRef();
  return useQuery({ queryKey: serviceRolloutKeys.of(ref), queryFn: () => getTraffic(ref), refetchInterval: usePolling() });
}

export const isUnsafe = (error: unknown) => error instanceof ApiError && error.key === 'plan_unsafe';

/**
 * A write to a rollout or a plan. extra returns the parameters that the dry run must not get. The page is reloaded
 * before the dialog closes, because the next write needs the new revision.
 */
export function useServiceRolloutWrite<V>(ref: ServiceRef, form: Form<V>, write: Write | undefined, then: () => void, extra?: () => object) {
  const reload = () =>
    Promise.all(
      [serviceRolloutKeys.of(ref), serviceRolloutKeys.list(ref.namespaceId), serviceRolloutKeys.list(''), trafficKeys.all].map((queryKey) =>
        client.invalidateQueries({ queryKey }),
      ),
    );
  return usePreviewedWrite(ref.namespaceId, write, {
    form,
    consent: { notes: false },
    send: (request, said) => perform(request, { ...said, ...extra?.() }).finally(reload),
    then,
  });
}

/** Shows the traffic percentages of a rollout's two sides, or of each version. The canary comes last, like a new version. */
export function TrafficShares({ traffic, sides = traffic.state !== 'none' }: { traffic: RolloutTraffic; sides?: boolean }) {
  const t = useT();
  const part = (side: RolloutPart, name: string) => ({
    name: `${name}:`,
    canary: sides && name === traffic.chosen.name,
    share: side.share,
    note: `(${t.serviceRollouts.serving(side.serving, side.instances)})`,
  });
  const { chosen, others, versions } = traffic;
  const byVersion = versions.length > 1 && versions.some((one) => chosen.name === `version=${one.name}`);
  const parts =
    sides && !byVersion
      ? [part(others, t.serviceRollouts.others), part(chosen, chosen.name)]
      : versions.map((one) =>
          part(one, one.name ? `version=${one.name}` : versions.length > 1 ? t.serviceRollouts.unlabelled : t.serviceRollouts.allInstances),
        );
  return <Shares label={t.serviceRollouts.shares} parts={parts} />;
}

const levels: Record<RolloutTraffic['state'], Level> = { none: 'unknown', rising: 'info', steady: 'info', held: 'warn', all: 'ok', back: 'unknown' };

export function ServiceRolloutState({ traffic: { state, split: rollout } }: { traffic: RolloutTraffic }) {
  const t = useT();
  if (state === 'none' || !rollout) return null;
  return <State level={rollout.stopped?.reason ? 'warn' : levels[state]}>{t.serviceRollouts.states[state](rollout.share, rollout.rise?.target ?? 0)}</State>;
}

/** Explains why the guard was triggered and why the actual percentages differ from the requested ones. */
export function ServiceRolloutNotes({ traffic: { state, split: rollout, chosen, others, warnings } }: { traffic: RolloutTraffic }) {
  const t = useT();
  if (state === 'none' || !rollout) return null;
  const { stopped } = rollout;
  const reasons: Record<string, string> = t.serviceRollouts.reasons;
  return (
    <>
      {stopped?.reason && (
        <Strip>{t.serviceRollouts.guardActed[stopped.act](stopped.from, reasons[stopped.reason] ?? t.serviceRollouts.alarm(stopped.reason))}</Strip>
      )}
      {chosen.share === 0 && others.share > 0 && (rollout.share > 0 || (rollout.rise && !chosen.serving)) && (
        <Strip>{t.serviceRollouts.chosenGone(chosen.name)}</Strip>
      )}
      {chosen.share === 100 && rollout.share < 100 && <Strip>{t.serviceRollouts.othersGone(chosen.name)}</Strip>}
      <Warnings warnings={warnings} />
    </>
  );
}

/** Lists the callers that ignore weights or might ignore them. */
export function Ignoring({ traffic }: { traffic: RolloutTraffic }) {
  const t = useT();
  return (['ignored', 'optional'] as const).map((kind) => {
    const names = traffic.callers?.groups.filter((one) => one.weights === kind).map((one) => one.app || one.addresses[0]) ?? [];
    return (
      names.length > 0 && (
        <Strip key={kind} tone={kind === 'ignored' ? 'warn' : 'info'}>
          <span className="wrap-anywhere">{t.serviceRollouts.ignoring[kind](names.join(', '))}</span>
        </Strip>
      )
    );
  });
}
