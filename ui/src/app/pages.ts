/** A page's route and the loader for its code, which is fetched on first use. */
export interface Page {
  path: string;
  load: () => Promise<Record<string, unknown>>;
  name: string;
}

const page = <P extends string>(path: P, load: Page['load'], name: string) => ({ path, load, name });

/** All pages. This file must have no static imports. */
export const pages = [
  page('/overview', () => import('../pages/overview/overview'), 'OverviewPage'),
  page('/alarms', () => import('../pages/alarms/alarms'), 'AlarmsPage'),
  page('/changes', () => import('../pages/changes/changes'), 'ChangesPage'),
  page('/ns/$ns/configs', () => import('../pages/configs/configs'), 'ConfigsPage'),
  page('/ns/$ns/configs/new', () => import('../pages/configs/edit'), 'NewConfigPage'),
  page('/ns/$ns/configs/$group/$name', () => import('../pages/configs/config'), 'ConfigPage'),
  page('/ns/$ns/configs/$group/$name/edit', () => import('../pages/configs/edit'), 'EditConfigPage'),
  page('/ns/$ns/import', () => import('../pages/configs/import'), 'ImportPage'),
  page('/ns/$ns/traffic', () => import('../pages/rollouts/rollouts'), 'RolloutsPage'),
  page('/ns/$ns/rules', () => import('../pages/rules/rules'), 'RulesPage'),
  page('/ns/$ns/rules/$group/$name', () => import('../pages/rules/rule'), 'RulePage'),
  page('/ns/$ns/callers', () => import('../pages/callers/callers'), 'CallersPage'),
  page('/ns/$ns/drafts', () => import('../pages/change-requests/changerequests'), 'ChangeRequestsPage'),
  page('/ns/$ns/drafts/$name', () => import('../pages/change-requests/changerequest'), 'ChangeRequestPage'),
  page('/ns/$ns/services', () => import('../pages/services/services'), 'ServicesPage'),
  page('/ns/$ns/services/$group/$name', () => import('../pages/services/service'), 'ServicePage'),
  page('/ns/$ns/instances', () => import('../pages/services/instances'), 'InstancesPage'),
  page('/ns/$ns/clients', () => import('../pages/services/clients'), 'ClientsPage'),
  page('/ns/$ns/clients/$name', () => import('../pages/services/clients'), 'ClientPage'),
  page('/ns/$ns/topology', () => import('../pages/topology/topology'), 'TopologyPage'),
  page('/ns/$ns/samples', () => import('../pages/samples/samples'), 'SamplesPage'),
  page('/dns', () => import('../pages/dns/dns'), 'DnsPage'),
  page('/dns/$name', () => import('../pages/dns/zone'), 'ZonePage'),
  page('/cluster/nodes', () => import('../pages/cluster/nodes'), 'NodesPage'),
  page('/cluster/charts', () => import('../pages/cluster/charts'), 'ChartsPage'),
  page('/cluster/doctor', () => import('../pages/cluster/doctor'), 'DoctorPage'),
  page('/cluster/switches', () => import('../pages/cluster/switches'), 'SwitchesPage'),
  page('/namespaces', () => import('../pages/namespaces/namespaces'), 'NamespacesPage'),
  page('/compare', () => import('../pages/namespaces/compare'), 'ComparePage'),
  page('/keys', () => import('../pages/replace/replace'), 'ReplacePage'),
  page('/timemachine', () => import('../pages/backups/restore'), 'RestorePage'),
  page('/backups', () => import('../pages/backups/backups'), 'BackupsPage'),
  page('/teams', () => import('../pages/access/teams'), 'TeamsPage'),
  page('/access/$name', () => import('../pages/access/access'), 'AccessPage'),
  page('/server', () => import('../pages/settings/serversettings'), 'ServerSettingsPage'),
  page('/settings', () => import('../pages/settings/settings'), 'SettingsPage'),
] as const;

export type Path = (typeof pages)[number]['path'];

/** Returns the page for a URL hash, or the first page if the hash has no path. */
export function pageOf(hash: string): Page | undefined {
  const parts = hash.replace(/^#/, '').split('?')[0]!.split('/');
  if (parts.length < 2 || (parts.length === 2 && !parts[1])) return pages[0];
  return pages.find(({ path }) => {
    const wanted = path.split('/');
    return wanted.length === parts.length && wanted.every((part, i) => part.startsWith('$') || part === parts[i]);
  });
}
