import { addressRemedy, pathRemedy } from './remedies';

const s = (count: number, one: string, many: string) => (count === 1 ? `1 ${one}` : `${new Intl.NumberFormat('en').format(count)} ${many}`);

export const preview = {
  preview: {
    title: 'Preview',
    loading: 'Waiting for the preview',
    nothing: 'Nothing would change.',
    noNamespace: (id: string) =>
      `The namespace ${id} does not exist. Clients can read configs in it, but the console does not list the namespace until an administrator undoes its deletion in Changes or creates it.`,
    earlierSecrets: {
      title: 'These secrets have changed since',
      keep: 'Keep the current secrets',
      restore: 'Restore the earlier secrets',
      choose: 'Choose which secrets to use',
      accountChanges: 'The address or user changes too, so the current secret may not work.',
      cannotKeep: 'The earlier content has no matching place for the current secret. To keep it, edit the config instead.',
      more: (count: number) => s(count, 'more config', 'more configs'),
    },
    global: 'Server-wide',
    changes: (count: number) => s(count, 'change', 'changes'),
    approval: 'Requires approval',
    details: (name: string) => `Details of ${name}`,
    clients: (affected: number, total: number) => `Affects ${affected} of ${s(total, 'client', 'clients')}`,
    noClients: 'No connected clients',
    incomplete: 'A node is unreachable, so the client counts may be too low.',
    truncated: 'The diff is not shown because the change is too large or you cannot read this config.',
    now: 'Now',
    before: 'Before',
    after: 'After',
    created: 'New content',
    deleted: 'Deleted',
    deleteMany: (count: number) => `Undo and delete ${s(count, 'item', 'items')}`,
    values: {
      title: 'Changed values',
      none: 'No effective value changes.',
      count: (count: number) => s(count, 'value changes', 'values change'),
      more: (count: number) => `${s(count, 'more key is', 'more keys are')} not listed.`,
      profile: (name: string) => `profile ${name}`,
      added: 'Added',
      removed: 'Removed',
      secret: 'Secret',
      secretChanged: 'Secret changed',
    },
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
      config: 'config',
      description: 'config metadata',
      service: 'service',
      cluster: 'cluster settings',
      instance: 'instance',
      override: 'override',
      health: 'health status',
      card: 'catalog entry',
      intentions: 'intention',
      objective: 'SLA objective',
      split: 'rollout',
      namespace: 'namespace',
      policy: 'protection settings',
      protection: 'protection settings',
      'reviewed namespace': 'approval policy',
      zone: 'DNS zone',
      switch: 'switch',
      role: 'role assignment',
      permission: 'permission',
      receiver: 'receiver',
      silence: 'silence',
      team: 'team',
    } as Record<string, string>,
    attributes: {
      target: 'Rollout targets',
      type: 'Type',
      appName: 'Application',
      tags: 'Tags',
      desc: 'Description',
      use: 'Use',
      effect: 'Effect',
      schema: 'Schema',
      instances: 'Instances',
      others: 'Other instances',
      share: 'Target percentage',
      seconds: 'Duration (s)',
      guard: 'Guard',
      healthPath: 'Health path',
      stages: 'Instances in each stage',
      healthPathResponds: 'Instances that pass now',
      plan: 'Operation',
      grace: 'Grace period (s)',
    } as Record<string, string>,
    warnings: {
      rollout_excluded: ({ count, addresses, rollout }) => {
        const name = rollout === 'beta' ? 'the active rollout' : `rollout ${rollout}`;
        return `${Number(count) ? `${s(Number(count), 'client', 'clients')} in ${name} (${addresses})` : `Clients in ${name}`} will not receive this change. Apply the same change to the rollout before you promote it, or roll it back.`;
      },
      canary_failing: ({ addresses }) => `The new version has failed on ${addresses}. Roll it back, unless the failure has another cause.`,
      content_failed: ({ addresses }) => `The guard rolled back this content because it failed on ${addresses}. Try it as a rollout again.`,
      services_without_canary: ({ services }) =>
        `These services also use the config and have not tried the new version: ${services}. Select a canary in each of them first.`,
      rollout_lacks_change: () => 'The current version has a newer change that the rollout lacks. Add that change to the rollout, or roll it back.',
      rollout_outdated: () => 'The rollout will pause because the current version has a newer change. Add that change to the rollout, or roll it back.',
      no_health_path: () => 'Without a health path, the guard detects only crashes. Enter a path such as /actuator/health.',
      canary_absent: () => 'No running client has the new version, so nothing shows that it works. Check whether its clients have failed.',
      rollout_unguarded: ({ addresses }) => `The clients at ${addresses} are unguarded, because they match no registered instance. ${addressRemedy}`,
      health_path_needs_approver: () =>
        'The health path was not tested because you lack write permission on the services of the selected clients. It requires approval by a user who has that permission.',
      health_path_failing: ({ path, addresses, error, message }) => `The health path ${path} already fails on ${addresses} (${error}). ${pathRemedy(message)}`,
      rollout_unobservable: ({ addresses }) => `The rollout will be paused and pick no canary, because the guard cannot observe the clients at ${addresses}.`,
      rollout_untried: () => 'No client has tried the new version yet.',
      first_stage_whole_service: ({ services, shared }) =>
        `The first stage reaches every instance of ${services}, so a bad version affects the whole service until it is rolled back.${shared ? ' Instances that share an address are selected together, so keep an instance at an address that is not selected.' : ''}`,
      clients_behind_proxy: ({ total, address }) =>
        `All ${total} clients connect from ${address}, so the rollout cannot tell them apart. If that is a proxy, make it set the X-Forwarded-For header.`,
      rollout_no_clients: ({ total }) => `The rollout reaches none of the current listeners (${total}). Select clients by number or by address instead.`,
      listeners_lose_config: ({ count }) => `${s(Number(count), 'client', 'clients')} will lose this config.`,
      attributes_not_restorable: ({ type, tags }) =>
        `A restore will not bring back the tags${tags ? ` (${tags})` : ''} or the description, and will set the type to ${type}, because the history table predates Nacos 2.5.`,
      invalid_syntax: ({ line, problem }) => `Clients may fail to read this content. Line ${line}: ${problem}`,
      tagged_scalar: ({ line }) =>
        `Line ${line}: Spring reads an unquoted value that starts with ! as an unknown tag, and cannot load this config. Quote the value.`,
      rule_problem: ({ problem }) => `Clients may drop or misread these rules. Details: ${problem}`,
      undo_may_be_skipped: ({ reason }) => `This change may be skipped. Details: ${reason}`,
      stores_held_config: () => 'This config has vanished from the database. This change stores it again.',
      removed_keys: ({ keys, addresses }) =>
        `This change removes keys whose values Spring keeps until a restart (${keys}). Restart the Java clients at ${addresses} afterward.`,
      rollback_incomplete: ({ keys, addresses }) =>
        `The rollback removed keys whose values Spring keeps until a restart (${keys}). Restart the Java clients at ${addresses}, unless they have restarted since.`,
      undoes_rollback: () => 'This brings back content that an earlier restore removed. To go further back, choose an earlier version.',
      rolled_back_gets_traffic: ({ instances, share }) =>
        `${s(Number(instances), 'instance', 'instances')} of the rolled-back version would get ${share !== '0' ? `${share}% of the traffic` : 'traffic after recovering'}.`,
      cluster_affinity: ({ clusters }) =>
        `The percentage does not hold for callers that stay in their own cluster (${clusters}). Run both versions in every cluster.`,
      caller_cache: ({ seconds, apps }) =>
        `Callers${apps ? ` (${apps})` : ''} may use Spring Cloud LoadBalancer, whose cache keeps calling a removed instance for up to ${seconds} seconds.`,
      last_serving_instance: () => 'This change leaves no serving instance, so calls to the service will fail.',
      capacity_loss: ({ before, after }) =>
        `This change leaves ${after} of ${before} serving instances. Make sure that the remaining capacity can handle all traffic.`,
      rollout_excludes_instances: ({ count, serving }) =>
        `The rollout withholds all traffic from ${s(Number(count), 'instance', 'instances')} that could serve. ${Number(count) > Number(serving) ? 'Keep them running until the serving version has enough capacity, or end this rollout.' : 'Stop old versions. For a new version, start another rollout or end this one.'}`,
    } as Record<string, (params: Record<string, string>) => string>,
  },
};
