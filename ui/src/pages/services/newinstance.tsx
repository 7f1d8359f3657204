import { useState } from 'react';
import type { RegistryServiceDetailV3 } from '../../api/generated';
import {
  deregisterPersistent,
  getService,
  queryInstances,
  registerPersistent,
  updateCluster,
  type PersistentInstance,
  type ServiceName,
} from '../../api/naming';
import { SaveDialog } from '../../form/dialog';
import { PairsField, TextField } from '../../form/fields';
import { useForm } from '../../form/form';
import { distinctKeys, integerFrom, numberFrom } from '../../form/rules';
import { fromPairs, toPairs } from '../../form/values';
import { useT } from '../../i18n';
import { CheckFields, checkOf, checkRules, checkValuesOf } from './check';
import { clusterRule, hostRule } from './rules';

async function isRegistered(at: ServiceName, { ip, port, clusterName }: PersistentInstance) {
  const { pageItems } = await queryInstances({
    namespaceId: at.ns,
    groupName: at.group,
    serviceName: at.service,
    clusterName,
    q: ip,
    pageNo: 1,
    pageSize: 500,
  });
  return pageItems.some((row) => row.ip === ip && row.port === port);
}

/** Adds an instance to a persistent service. The first instance of a cluster can also set its health check. */
export function NewInstanceForm({ service, onClose }: { service: RegistryServiceDetailV3; onClose: () => void }) {
  const t = useT();
  const at = { ns: service.namespaceId, group: service.groupName, service: service.serviceName };
  const defaultCheck = checkValuesOf();
  // Live updates are ignored, because they also list the cluster that a failed save created temporarily.
  const [clusters] = useState(() => Object.keys(service.clusterMap ?? {}));
  const isNew = (cluster: string) => !clusters.includes(cluster);
  const form = useForm({
    initial: { ip: '', port: '', clusterName: 'DEFAULT', weight: '1', metadata: toPairs({}), ...defaultCheck },
    raw: ['pwd'],
    rules: (values) => ({
      ip: hostRule(values.ip),
      port: integerFrom(values.port, 0, 65_535),
      clusterName: clusterRule(values.clusterName),
      weight: numberFrom(values.weight, 0, 10_000),
      metadata: distinctKeys(values.metadata),
      ...(isNew(values.clusterName) && checkRules(values)),
    }),
    save: async ({ values, changed }) => {
      const { ip, clusterName } = values;
      const instance = { ip, port: Number(values.port), clusterName };
      if (await isRegistered(at, instance)) throw new Error(t.instances.exists); // registering would replace it
      await registerPersistent(at, instance, Number(values.weight), fromPairs(values.metadata));
      if (!isNew(clusterName) || !Object.keys(defaultCheck).some((name) => name in changed)) return;
      try {
        const stored = (await getService(at)).clusterMap[clusterName]; // the server lists only clusters that have instances
        await updateCluster(at, { cluster: clusterName, ...checkOf(values, stored), metadata: stored?.metadata ?? {} });
      } catch (error) {
        await deregisterPersistent(at, instance);
        throw error;
      }
    },
    done: t.instances.added,
    stale: [
      ['instances', at.ns],
      ['services', at.ns],
      ['service', at.ns, at.group, at.service],
    ],
    then: onClose,
  });
  return (
    <SaveDialog form={form} onClose={onClose} size="medium" title={t.instances.add} description={t.instances.addText} submit={t.instances.add}>
      <div className="grid gap-4 sm:grid-cols-2">
        <TextField form={form} name="ip" label={t.instances.host} autoFocus required />
        <TextField form={form} name="port" label={t.instances.port} inputMode="numeric" required />
        <TextField form={form} name="clusterName" label={t.services.cluster} required />
        <TextField form={form} name="weight" label={t.instances.weight} inputMode="decimal" />
      </div>
      <PairsField form={form} name="metadata" label={t.services.metadata} />
      {isNew(form.values.clusterName) && (
        <fieldset className="min-w-0">
          <legend className="text-sm font-semibold">{t.checks.check}</legend>
          <p className="mb-2 text-xs text-fg-3">{t.checks.scope}</p>
          <CheckFields form={form} />
        </fieldset>
      )}
    </SaveDialog>
  );
}
