import type { ConfigName } from '../../api/config';

/** Returns a data ID without its extension and profile: application-dev.yml becomes application. */
export const stemOf = (dataId: string) => dataId.replace(/(.)\.[^.]*$/, '$1').replace(/(.)[-_][^-_]*$/, '$1');

/** Sorts configs by how likely each is another environment's version of a config, which is itself omitted. */
export function closestFirst(config: ConfigName, all: ConfigName[]): ConfigName[] {
  const distance = ({ ns, group, dataId }: ConfigName) =>
    (dataId === config.dataId ? 0 : stemOf(dataId) === stemOf(config.dataId) ? 1.5 : 4) + Number(ns !== config.ns) + 2 * Number(group !== config.group);
  return all.filter((one) => distance(one) > 0).sort((a, b) => distance(a) - distance(b));
}
