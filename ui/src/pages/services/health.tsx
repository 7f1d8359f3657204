import type { ServiceRow } from '../../api/naming';
import { useT } from '../../i18n';
import { number } from '../../lib/time';
import { Tip } from '../../ui/button';
import { Strip } from '../../ui/states';
import { Badge, State, type Level } from '../../ui/status';

type Counts = Pick<ServiceRow, 'instances' | 'healthy' | 'serving' | 'usual'>;

/** Of how many instances those that serve are counted. */
export const wholeOf = (row: Counts) => Math.max(row.usual, row.instances);

/** It has healthy instances, and none of them gets traffic. */
export const isOffline = (row: Counts) => row.healthy > 0 && row.serving === 0;

/** The server's severity of a service, as a status color. */
export const levelOf = ({ level }: Pick<ServiceRow, 'level'>): Level => (level === 'idle' ? 'unknown' : level);

/** The state in a word. The record of availability follows the registry by some seconds, so the counts come first. */
export function StateOf({ row }: { row: ServiceRow }) {
  const t = useT();
  const lifecycle = row.card?.lifecycle;
  if (!row.instances && (lifecycle === 'planned' || lifecycle === 'retired')) return <State level="unknown">{t.cards.lifecycles[lifecycle]}</State>;
  const level = levelOf(row);
  if (level === 'unknown') return <State level={level}>{row.registered ? t.services.empty : t.summary.unregistered}</State>;
  if (level === 'bad')
    return (
      <State level={level} className="font-medium text-bad">
        {t.sla.states.down}
      </State>
    );
  return row.state === 'shrunk' || row.state === 'flapping' ? (
    <State level="warn">{t.sla.states[row.state]}</State>
  ) : (
    <State level={level}>{level === 'warn' ? t.sla.counts.degraded : t.sla.states.up}</State>
  );
}

const useWords = (row: ServiceRow) => useT().services.protectedText(row.healthy, row.instances, `${number(row.protectThreshold * 100)}%`);

/** Says of a service that its callers get the sick instances, too. */
export function Protected({ row }: { row: ServiceRow }) {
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

/** The same in full, on the page of the service. */
export function ProtectedStrip({ row }: { row: ServiceRow }) {
  const words = useWords(row);
  return row.protected ? (
    <div className="mb-4">
      <Strip>{words}</Strip>
    </div>
  ) : null;
}
