// Rules for the names of services and instances. They match the checks in controller/legal, which a server can disable.
import { checksNames } from '../../app/server';
import { atMost, required } from '../../form/rules';
import { texts } from '../../i18n';

const forbidden = /[ \t\u4e00-\u9fa5]/;

export function serviceNameRule(name: string): string | false {
  if (!name) return texts().services.nameMissing;
  return checksNames() && (atMost(name, 512) || ((forbidden.test(name.slice(1)) || /^@|@@/.test(name)) && texts().services.badName));
}

export const groupRule = (group: string) =>
  required(group) || (checksNames() && (atMost(group, 128) || (!/^[\w:.-]+$/.test(group) && texts().services.badGroup)));

export const clusterRule = (cluster: string) =>
  required(cluster) || (checksNames() && (atMost(cluster, 64) || (!/^[\w-]+$/.test(cluster) && texts().services.badCluster)));

/** Accepts an IP address or a host name. Only an IPv6 address has colons, and it has at least two. */
export const hostRule = (host: string) =>
  required(host) || atMost(host, 128) || (((checksNames() && forbidden.test(host)) || /\/|\]:|^[^:]*:[^:]*$/.test(host)) && texts().instances.badHost);
