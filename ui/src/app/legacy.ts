// Redirects for bookmarks of the Nacos console and of earlier Pharos releases.
type Query = Record<string, string | undefined>;
type Target = (q: Query, at: { ns: string; group: string; id: string }) => string;

const text = encodeURIComponent;
const one = (at: { ns: string; group: string; id: string }) => `/ns/${at.ns}/configs/${at.group}/${at.id}`;
const service = (q: Query, at: { ns: string }) => `/ns/${at.ns}/services/${text(q.groupName || 'DEFAULT_GROUP')}/${text(q.name || q.serviceName || '')}`;

const targets: Record<string, Target> = {
  configurationManagement: (q, at) => `/ns/${at.ns}/configs?q=${text(q.dataId ?? '')}&group=${text(q.group ?? '')}&app=${text(q.appName ?? '')}`,
  newconfig: (_, at) => `/ns/${at.ns}/configs/new`,
  configdetail: (_, at) => one(at),
  configsync: (_, at) => one(at),
  configeditor: (_, at) => `${one(at)}/edit`,
  historyRollback: (q, at) => (q.dataId ? `${one(at)}?tab=history` : `/changes?ns=${at.ns}&kinds=config`),
  historyDetail: (q, at) => `${one(at)}?tab=history&v=${text(q.nid ?? '')}`,
  configRollback: (q, at) => `${one(at)}?tab=history&v=${text(q.nid ?? '')}`,
  listeningToQuery: (q, at) => (q.dataId ? `${one(at)}?tab=listeners` : `/ns/${at.ns}/clients?ip=${text(q.ip ?? '')}&view=listeners`),
  serviceManagement: (q, at) => `/ns/${at.ns}/services?q=${text(q.serviceNameParam ?? '')}`,
  serviceDetail: service,
  subscriberList: (q, at) => (q.name || q.serviceName ? `${service(q, at)}?tab=callers` : `/ns/${at.ns}/services`),
  clusterManagement: () => '/cluster/nodes',
  namespace: () => '/namespaces',
  userManagement: () => '/access/users',
  rolesManagement: () => '/access/roles',
  permissionsManagement: () => '/access/permissions',
  settingCenter: () => '/settings',
  welcome: () => '/overview',
  login: () => '/overview',
  register: () => '/overview',
};

// Redirects a page that is now a view of another page, preserving its filters.
function moved(path: string, search: URLSearchParams): string | undefined {
  const [, ns = '', page, rest] = /^ns\/([^/]+)\/([^/]+)(\/[^/]+\/[^/]+)?$/.exec(path) ?? [];
  const to = (where: string, more: Record<string, string> = {}) => {
    for (const [name, value] of Object.entries(more)) search.set(name, value);
    return `${where}?${search}`.replace(/\?$/, '');
  };
  if (path === 'overview') return search.has('range') || search.has('from') ? to('/cluster/charts') : undefined;
  if (path === 'audit') return to('/changes', { show: 'audit' });
  if (rest) return page === 'catalog' ? to(`/ns/${ns}/services${rest}`) : undefined;
  switch (page) {
    case 'sla':
      return to(`/ns/${ns}/services`, { view: 'sla' });
    case 'catalog':
      return to(`/ns/${ns}/services`, { view: 'owners' });
    case 'listeners':
      return to(`/ns/${ns}/clients`, { view: 'listeners' });
    case 'recycle': {
      const everywhere = search.get('in') === 'all';
      search.delete('in');
      return to('/changes', { ...(!everywhere && { ns }), show: 'deleted' });
    }
    case 'releases': {
      const everywhere = search.get('in') === 'all';
      const [name, user] = [search.get('q'), search.get('by')];
      for (const old of ['in', 'q', 'by']) search.delete(old);
      return to('/changes', { ...(!everywhere && { ns }), kinds: 'config', ...(name && { name }), ...(user && { user }) });
    }
    default:
      return undefined;
  }
}

/** Returns the current URL for a legacy one, or undefined. In the Nacos console, an empty namespace means public. */
export function fromLegacy(hash: string): string | undefined {
  const [path = '', search = ''] = hash.replace(/^#?\/?/, '').split('?');
  const target = Object.hasOwn(targets, path) ? targets[path] : undefined;
  if (!target) return moved(path, new URLSearchParams(search));
  const q: Query = Object.fromEntries(new URLSearchParams(search));
  const at = {
    ns: text(q.namespace || q.namespaceId || q.tenant || 'public'),
    group: text(q.group || 'DEFAULT_GROUP'),
    id: text(q.dataId ?? ''),
  };
  return target(q, at)
    .replace(/([?&])\w+=(?=&|$)/g, '$1')
    .replace(/\?&+/, '?')
    .replace(/&{2,}/g, '&')
    .replace(/[?&]$/, '');
}
