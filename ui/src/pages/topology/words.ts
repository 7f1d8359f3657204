import type { TopologyNode } from '../../api/topology';
import type { Dictionary } from '../../i18n/dictionary';
import type { Level } from '../../ui/status';
import { stateWord } from '../services/health';

/** Returns the status level of a graph node. */
export function levelOf(node: TopologyNode): Level {
  if (node.kind !== 'service') return 'info';
  return node.health === 'empty' ? 'unknown' : node.health;
}

export const nameOf = (t: Dictionary, node: TopologyNode): string =>
  node.kind === 'rest' ? (t.topology.rest[node.name as 'service'] ?? node.name) : node.name;

/** Returns a short description of a graph node. */
export function facts(t: Dictionary, node: TopologyNode): string {
  if (node.kind === 'service') {
    const state = (node.health === 'bad' || node.health === 'warn') && stateWord(t, node.health, node.state);
    const counts = state ? `${state} · ${node.serving}/${node.expected}` : t.topology.serving(node.serving, node.expected);
    const health = node.health === 'empty' ? t.services.empty : counts;
    return node.lifecycle && node.lifecycle !== 'live' ? `${health} · ${t.catalog.lifecycles[node.lifecycle]}` : health;
  }
  if (node.kind === 'group' || node.kind === 'rest') return t.topology.members(node.members);
  return t.topology.kinds[node.kind];
}
