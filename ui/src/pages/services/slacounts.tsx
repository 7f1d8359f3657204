import type { SlaBoard } from '../../api/generated';
import { useT } from '../../i18n';
import { number } from '../../lib/time';
import { Strip } from '../../ui/states';
import { State } from '../../ui/status';
import { Partial } from '../configs/listenerstab';
import { Tile } from './slaparts';

const tiles = [
  ['down', 'bad'],
  ['degraded', 'warn'],
  ['burning', 'warn'],
  ['overspent', 'warn'],
  ['fine', 'ok'],
] as const;
const tints = { bad: 'bg-bad-soft', warn: 'bg-warn-soft', ok: undefined };

/** Summarizes how well the services of a namespace meet their objectives. */
export function Counts({ board }: { board: SlaBoard | undefined }) {
  const t = useT();
  return (
    <div className="mb-4 flex flex-col gap-4">
      {board && <Partial nodes={board.answered} />}
      {board?.settling && <Strip tone="info">{t.sla.settling}</Strip>}
      {board?.lossy && <Strip>{t.sla.lossy}</Strip>}
      <dl className="grid grid-cols-2 gap-3 max-lg:*:last:col-span-2 lg:grid-cols-5">
        {tiles.map(([key, level]) => {
          const count = board?.counts[key];
          return (
            <Tile
              key={key}
              title={<State level={count ? level : 'unknown'}>{t.sla.counts[key]}</State>}
              note={t.sla.countNotes[key]}
              className={count ? tints[level] : undefined}
            >
              {count === undefined ? '–' : number(count)}
            </Tile>
          );
        })}
      </dl>
    </div>
  );
}
