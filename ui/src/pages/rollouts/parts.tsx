import { useQuery } from '@tanstack/react-query';
import type { CardRef } from '../../api/cards';
import { perform, type Write } from '../../api/preview';
import { getTraffic, splitKeys, type Side, type Traffic } from '../../api/splits';
import { steeringKeys } from '../../api/steering';
import { client } from '../../app/client';
import { usePreviewedWrite } from '../../app/preview';
import { useT } from '../../i18n';
import { Shares } from '../../ui/shares';
import { Strip } from '../../ui/states';
import { State, type Level } from '../../ui/status';
import { useCardRef, usePolling } from '../services/catalogparts';
import { Warnings } from '../preview/effect';

export const refOf = ({ namespaceId, groupName, serviceName }: CardRef): CardRef => ({ namespaceId, groupName, serviceName });

/** Loads the traffic distribution of the current service. */
export function useTraffic() {
  const ref = useCardRef();
  return useQuery({ queryKey: splitKeys.of(ref), queryFn: () => getTraffic(ref), refetchInterval: usePolling() });
}

/** A write to a rollout or a plan. The page is reloaded before the dialog closes, because the next write needs the new revision. */
export function useSplitWrite(ref: CardRef, write: Write | undefined, then: () => void, extra: object = {}) {
  const reload = () =>
    Promise.all(
      [splitKeys.of(ref), splitKeys.list(ref.namespaceId), splitKeys.list(''), steeringKeys.all].map((queryKey) => client.invalidateQueries({ queryKey })),
    );
  return usePreviewedWrite(ref.namespaceId, write, {
    consent: { notes: false },
    send: (request, said) => perform(request, { ...said, ...extra }).finally(reload),
    then,
    fail: () => true,
  });
}

/** Shows the traffic percentages of a rollout's two sides, or of each version. The canary comes last, like a new version. */
export function TrafficShares({ traffic, sides = traffic.state !== 'none' }: { traffic: Traffic; sides?: boolean }) {
  const t = useT();
  const part = (side: Side, name: string) => ({
    name: `${name}:`,
    canary: sides && name === traffic.chosen.name,
    share: side.share,
    note: `(${t.splits.serving(side.serving, side.instances)})`,
  });
  const { chosen, others, versions } = traffic;
  const byVersion = versions.length > 1 && versions.some((one) => chosen.name === `version=${one.name}`);
  const parts =
    sides && !byVersion
      ? [part(others, t.splits.others), part(chosen, chosen.name)]
      : versions.map((one) => part(one, one.name ? `version=${one.name}` : versions.length > 1 ? t.splits.unlabelled : t.splits.allInstances));
  return <Shares label={t.splits.shares} parts={parts} />;
}

const levels: Record<Traffic['state'], Level> = { none: 'unknown', rising: 'info', steady: 'info', held: 'warn', all: 'ok', back: 'unknown' };

export function SplitState({ traffic: { state, split } }: { traffic: Traffic }) {
  const t = useT();
  if (state === 'none' || !split) return null;
  return <State level={split.stopped?.reason ? 'warn' : levels[state]}>{t.splits.states[state](split.share, split.rise?.target ?? 0)}</State>;
}

/** Explains why the guard was triggered and why the actual percentages differ from the requested ones. */
export function SplitNotes({ traffic: { state, split, chosen, others, warnings } }: { traffic: Traffic }) {
  const t = useT();
  if (state === 'none' || !split) return null;
  const { stopped } = split;
  const reasons: Record<string, string> = t.splits.reasons;
  return (
    <>
      {stopped?.reason && <Strip>{t.splits.guardActed[stopped.act](stopped.from, reasons[stopped.reason] ?? t.splits.alarm(stopped.reason))}</Strip>}
      {chosen.share === 0 && others.share > 0 && (split.share > 0 || (split.rise && !chosen.serving)) && <Strip>{t.splits.chosenGone(chosen.name)}</Strip>}
      {chosen.share === 100 && split.share < 100 && <Strip>{t.splits.othersGone(chosen.name)}</Strip>}
      <Warnings warnings={warnings} />
    </>
  );
}

/** Lists the callers that ignore weights or might ignore them. */
export function Ignoring({ traffic }: { traffic: Traffic }) {
  const t = useT();
  return (['ignored', 'optional'] as const).map((kind) => {
    const names = traffic.callers?.groups.filter((one) => one.weights === kind).map((one) => one.app || one.addresses[0]) ?? [];
    return (
      names.length > 0 && (
        <Strip key={kind} tone={kind === 'ignored' ? 'warn' : 'info'}>
          <span className="wrap-anywhere">{t.splits.ignoring[kind](names.join(', '))}</span>
        </Strip>
      )
    );
  });
}
