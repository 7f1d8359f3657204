import type { GovernanceTopologyNode } from '../../api/generated';
import type { Dictionary } from '../../i18n/dictionary';
import type { Level } from '../../ui/status';
import { stateWord } from '../services/health';

/** Returns the status level of a graph node. */
export function levelOf(node: GovernanceTopologyNode): Level {
  if (node.kind !== 'service') return 'info';
  return node.health === 'empty' ? 'unknown' : node.health;
}

/** Returns the name of a service. If another service has the same name, it adds the group, unless that is the default. */
export const distinctName = <S extends { name: string; groupName: string }>({ name, groupName }: S, services: S[]) =>
  groupName !== 'DEFAULT_GROUP' && services.some((other) => other.name === name && other.groupName !== groupName) ? `${name} (${groupName})` : name;

/** Returns the label of a node, which distinguishes it from the other nodes of its graph. */
export function nameOf(t: Dictionary, node: GovernanceTopologyNode, nodes: GovernanceTopologyNode[] = []): string {
  if (node.kind === 'rest') return t.topology.rest[node.name as 'service'] ?? node.name;
  const services = nodes.filter((other) => other.kind === 'service');
  return node.kind === 'service' ? distinctName(node, services) : node.name;
}

/** Returns a short description of a graph node. */
export function facts(t: Dictionary, node: GovernanceTopologyNode): string {
  if (node.kind === 'service') {
    const state = (node.health === 'bad' || node.health === 'warn') && stateWord(t, node.health, node.state);
    const counts = state ? `${state} · ${node.serving}/${node.expected}` : t.topology.serving(node.serving, node.expected);
    const health = node.health === 'empty' ? t.services.empty : counts;
    return node.lifecycle && node.lifecycle !== 'live' ? `${health} · ${t.catalog.lifecycles[node.lifecycle]}` : health;
  }
  if (node.kind === 'group' || node.kind === 'rest') return t.topology.members(node.members);
  return t.topology.kinds[node.kind];
}
