const s = (count: number, one: string, many: string) => (count === 1 ? `1 ${one}` : `${new Intl.NumberFormat('en').format(count)} ${many}`);

export const preview = {
  preview: {
    title: 'Preview',
    loading: 'Waiting for the preview',
    nothing: 'Nothing would change.',
    global: 'Server-wide',
    changes: (count: number) => s(count, 'change', 'changes'),
    approval: 'Requires approval',
    immediate: 'No approval required',
    details: (name: string) => `Details of ${name}`,
    clients: (affected: number, total: number) => `Affects ${affected} of ${s(total, 'client', 'clients')}`,
    noClients: 'No connected clients',
    incomplete: 'A node is unreachable, so the client counts may be too low.',
    truncated: 'The diff is not shown because the change is too large or you cannot read this config.',
    now: 'Now',
    before: 'Before',
    after: 'After',
    absent: 'Does not exist',
    deleted: 'Deleted',
    deleteMany: (count: number) => `Undo and delete ${s(count, 'item', 'items')}`,
    actions: {
      create: (kind) => `Create ${kind}`,
      update: (kind) => `Update ${kind}`,
      delete: (kind) => `Delete ${kind}`,
      metadata: () => 'Update metadata',
      'rollout-start': () => 'Start rollout',
      'rollout-update': () => 'Change rollout',
      'rollout-pause': () => 'Pause rollout',
      'rollout-promote': () => 'Promote rollout',
      'rollout-abort': () => 'Roll back rollout',
      'rollout-end': () => 'End rollout',
    } as Record<string, (kind: string) => string>,
    kinds: {
      config: 'config', description: 'config metadata', service: 'service', cluster: 'cluster settings', instance: 'instance', override: 'override', health: 'health status',
      card: 'catalog entry', intentions: 'intention', objective: 'SLA objective', split: 'rollout', namespace: 'namespace', policy: 'protection settings', protection: 'protection settings',
      'reviewed namespace': 'approval policy', zone: 'DNS zone', switch: 'switch', role: 'role assignment', permission: 'permission', receiver: 'receiver', silence: 'silence', team: 'team',
    } as Record<string, string>,
    attributes: {
      target: 'Rollout targets', type: 'Format', appName: 'Application', tags: 'Tags', desc: 'Description', use: 'Use', effect: 'Effect', schema: 'Schema',
      instances: 'Instances', others: 'Other instances', share: 'Target percentage', seconds: 'Duration (s)', guard: 'On failure', plan: 'Plan', grace: 'Grace period (s)',
    } as Record<string, string>,
    warnings: {
      rollout_excluded: ({ count, addresses, rollout }) => {
        const name = rollout === 'beta' ? 'the active rollout' : `rollout ${rollout}`;
        return `${Number(count) ? `${s(Number(count), 'client', 'clients')} in ${name} (${addresses})` : `Clients in ${name}`} will not receive this change. Apply the same change to the rollout before you promote it, or roll it back.`;
      },
      rollout_no_clients: ({ total }) => `The rollout reaches none of the current listeners (${total}). Select clients by number or by address instead.`,
      listeners_lose_config: ({ count }) => `${s(Number(count), 'client', 'clients')} will lose this config.`,
      rule_problem: ({ problem }) => `Clients may drop or misread these rules. Details: ${problem}`,
      undo_may_be_skipped: ({ reason }) => `This change may be skipped. Details: ${reason}`,
      undoes_rollback: () => 'This restores content that an earlier rollback removed. To go further back, choose an earlier version.',
      rolled_back_gets_traffic: ({ instances, share }) => `${s(Number(instances), 'instance', 'instances')} of the rolled-back version would get ${share !== '0' ? `${share}% of the traffic` : 'traffic after recovering'}.`,
      cluster_affinity: ({ clusters }) => `The percentage does not hold for callers that stay in their own cluster (${clusters}). Run both versions in every cluster.`,
      caller_cache: ({ seconds, apps }) => `Callers${apps ? ` (${apps})` : ''} may use Spring Cloud LoadBalancer, whose cache keeps calling a removed instance for up to ${seconds} seconds.`,
      rollout_excludes_instances: ({ count }) => `The rollout withholds all traffic from ${s(Number(count), 'instance', 'instances')} that could serve. Stop old versions. For a new version, start another rollout or end this one.`,
    } as Record<string, (params: Record<string, string>) => string>,
  },
};
