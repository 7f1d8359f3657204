import type { Search } from '../../app/query';

export interface Way {
  to: string;
  search?: Search;
}

const tabs: Record<string, string> = {
  plan_held: 'traffic',
  rollout_stopped: 'traffic',
  rollout_withholds: 'traffic',
  service_down: 'instances',
  service_shrunk: 'instances',
  no_healthy_instance: 'instances',
  out_of_traffic: 'instances',
  unhealthy_instances: 'instances',
  below_threshold: 'instances',
};
const ofServer: Record<string, string> = {
  backup_failing: '/backups',
  database_down: '/cluster/doctor',
  copy_unheld: '/cluster/doctor',
  change_set_stuck: '/cluster/doctor',
  certificate_expiring: '/cluster/doctor',
  disk_stalled: '/cluster/doctor',
  stale_responses: '/cluster/doctor',
  storage_damaged: '/cluster/doctor',
  storage_repaired: '/cluster/doctor',
  disk_low: '/cluster/doctor',
  memory_high: '/cluster/charts',
  connections_high: '/cluster/charts',
};

/** Maps the conditions about missing data to the dialog that resolves them. */
export const missingKinds: Record<string, string> = { configs_vanished: 'held', changes_lost: 'lost' };

/** Returns the page on which to fix an alarm condition for a subject. */
export function wayTo(
  condition: string,
  { kind, namespaceId, groupName = '', name }: { kind: string; namespaceId?: string; groupName?: string; name: string },
): Way {
  if (missingKinds[condition]) return { to: '/alarms', search: { missing: missingKinds[condition] } };
  const at = `/ns/${encodeURIComponent(namespaceId || 'public')}`;
  const one = `${encodeURIComponent(groupName)}/${encodeURIComponent(name)}`;
  switch (kind) {
    case 'service':
      return { to: `${at}/services/${one}`, search: { tab: tabs[condition] } };
    case 'config':
      return { to: `${at}/configs/${one}`, search: { tab: condition === 'rollout_stopped' ? 'gray' : 'listeners' } };
    case 'sync':
      return { to: `${at}/services` };
    case 'draft':
      return { to: `${at}/drafts/${encodeURIComponent(name)}` };
    case 'access_denied':
      return { to: '/ns/public/clients', search: { in: 'all' } };
    case 'token':
      return { to: '/access/tokens' };
    case 'receiver':
      return { to: '/alarms', search: { tab: 'receivers' } };
    default:
      return { to: ofServer[condition] ?? '/cluster/nodes' };
  }
}
