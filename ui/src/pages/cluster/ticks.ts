import { ApiError } from '../../api/errors';
import type { LiveFigures } from '../../api/generated';
import type { Range, Tick } from '../../api/overview';

/**
 * Returns a function that loads the metrics of one node, whichever node receives the request. It selects the node of the
 * live stream, or else the node of the previous response. If that node is unreachable, it continues with another node.
 */
export function oneNodeLoader(get: (range: Range, node?: string) => Promise<LiveFigures>): (range: Range, streamNode: string) => Promise<LiveFigures> {
  let previous: string | undefined;
  return async (range, streamNode) => {
    const data = await get(range, streamNode || previous).catch((error: unknown) => {
      if (error instanceof ApiError && error.key === 'holder_unreachable') return get(range);
      throw error;
    });
    previous = data.node;
    return data;
  };
}

/** Appends a live sample, unless it describes another node. */
export function appendTick(old: LiveFigures | undefined, tick: Tick, span: number): LiveFigures | undefined {
  return old?.node === tick.node ? append(old, tick.t, tick.values, span) : old;
}

/** Appends a sample to the metrics and drops samples older than span seconds. */
export function append(old: LiveFigures | undefined, t: number, values: Record<string, number>, span: number): LiveFigures | undefined {
  if (!old || t <= (old.t.at(-1) ?? 0)) return old;
  const from = old.t.findIndex((at) => at > t - span * 1000);
  const gone = from < 0 ? old.t.length : from;
  const names = [...new Set([...Object.keys(old.series), ...Object.keys(values)])];
  const series = names.map((name) => [name, [...(old.series[name] ?? old.t.map(() => null)).slice(gone), values[name] ?? null]]);
  return { ...old, t: [...old.t.slice(gone), t], series: Object.fromEntries(series) };
}
