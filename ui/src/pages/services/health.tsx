import type { BrowseServiceLine } from '../../api/generated';
import { useT } from '../../i18n';
import type { Dictionary } from '../../i18n/dictionary';
import { number } from '../../lib/time';
import { Tip } from '../../ui/button';
import { Strip } from '../../ui/states';
import { Badge, State, type Level } from '../../ui/status';

/** Reports whether a service has healthy instances but none of them receives traffic. */
export const isOffline = (row: Pick<BrowseServiceLine, 'healthy' | 'serving'>) => row.healthy > 0 && row.serving === 0;

/** Returns the number of instances that would serve if a rollout did not exclude them. They do not count as expected. */
export const standbyOf = (row: BrowseServiceLine) => Math.max(0, row.instances - row.expected);

/** Returns the number of instances that a service has or, while it has lost some, should have. */
export const totalOf = (row: BrowseServiceLine) => row.expected + standbyOf(row);

/** The server's severity of a service, as a status color. */
export const levelOf = ({ level }: Pick<BrowseServiceLine, 'level'>): Level => (level === 'idle' ? 'unknown' : level);

/** Returns the label for a service's state. The recorded state lags by a second, so the level takes precedence. */
export function stateWord(t: Dictionary, level: BrowseServiceLine['level'], state?: string): string {
  if (level === 'warn') return state === 'shrunk' || state === 'flapping' ? t.sla.states[state] : t.sla.counts.degraded;
  return { bad: t.sla.states.down, ok: t.sla.states.up, idle: t.services.empty }[level];
}

/** The state of a service, with its icon. */
export function StateOf({ row }: { row: BrowseServiceLine }) {
  const t = useT();
  const lifecycle = row.card?.lifecycle;
  if (!row.instances && (lifecycle === 'planned' || lifecycle === 'retired')) return <State level="unknown">{t.catalog.lifecycles[lifecycle]}</State>;
  const level = levelOf(row);
  if (level === 'unknown') return <State level={level}>{row.registered ? t.services.empty : t.summary.unregistered}</State>;
  return (
    <State level={level} className={level === 'bad' ? 'font-medium text-bad' : undefined}>
      {stateWord(t, row.level, row.state)}
    </State>
  );
}

const useWords = (row: BrowseServiceLine) => useT().services.protectedText(row.healthy, row.instances, `${number(row.protectThreshold * 100)}%`);

/** Indicates that a service's protection threshold is active, so callers also receive unhealthy instances. */
export function Protected({ row }: { row: BrowseServiceLine }) {
  const t = useT();
  const words = useWords(row);
  if (!row.protected) return null;
  return (
    <Tip text={words}>
      <button type="button" aria-label={`${t.services.protected}: ${words}`} className="cursor-help rounded">
        <Badge level="warn">{t.services.protected}</Badge>
      </button>
    </Tip>
  );
}

/** The protection threshold notice in full, for the service's page. */
export function ProtectedStrip({ row }: { row: BrowseServiceLine }) {
  const words = useWords(row);
  return row.protected ? (
    <div className="mb-4">
      <Strip>{words}</Strip>
    </div>
  ) : null;
}
