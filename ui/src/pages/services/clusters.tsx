import { HeartPulse, Pencil } from 'lucide-react';
import { useState } from 'react';
import type { RegistryClusterDetailV3, RegistryServiceDetailV3 } from '../../api/generated';
import { getService, updateCluster } from '../../api/naming';
import { usePath } from '../../app/query';
import { SaveDialog } from '../../form/dialog';
import { PairsField } from '../../form/fields';
import { editing, useForm } from '../../form/form';
import { distinctKeys } from '../../form/rules';
import { fromPairs, toPairs } from '../../form/values';
import { useT } from '../../i18n';
import type { Dictionary } from '../../i18n/dictionary';
import { Button } from '../../ui/button';
import { MetadataChips } from '../../ui/metadata';
import { Card, Facts } from '../../ui/page';
import { Blank, Strip } from '../../ui/states';
import { CheckFields, checkOf, checkRules, checkValuesOf } from './check';

const valuesOf = (cluster: RegistryClusterDetailV3) => ({ ...checkValuesOf(cluster), metadata: toPairs(cluster.metadata) });

function ClusterForm({ cluster, onClose }: { cluster: RegistryClusterDetailV3; onClose: () => void }) {
  const t = useT();
  const { ns, group, name } = usePath();
  const at = { ns, group, service: name };
  const read = async () => {
    const found = (await getService(at)).clusterMap[cluster.clusterName];
    if (!found) throw new Error(t.errors.missing);
    return found;
  };
  const form = useForm({
    initial: valuesOf(cluster),
    edit: editing('service-cluster', read, valuesOf),
    raw: ['pwd'],
    rules: (values) => ({ ...checkRules(values), metadata: distinctKeys(values.metadata) }),
    save: ({ values, stored }) => updateCluster(at, { cluster: cluster.clusterName, ...checkOf(values, stored), metadata: fromPairs(values.metadata) }),
    done: t.common.saved,
    stale: [['service', ns, group, name]],
    then: onClose,
  });
  return (
    <SaveDialog form={form} onClose={onClose} size="medium" title={t.checks.title(cluster.clusterName)} submit={t.common.save}>
      <CheckFields form={form} />
      <PairsField form={form} name="metadata" label={t.services.metadata} />
    </SaveDialog>
  );
}

const described = (t: Dictionary, c: RegistryClusterDetailV3) =>
  c.healthChecker?.type === 'NONE'
    ? t.common.none
    : c.healthChecker?.type === 'PING'
      ? 'PING'
      : [c.healthChecker?.type ?? 'TCP', c.healthChecker?.path, c.useInstancePortForCheck === false ? t.checks.onPort(c.healthyCheckPort) : t.checks.own]
          .filter(Boolean)
          .join(' · ');

/** Lists the clusters of a service and their health checks. */
export function ClustersTab({ service, why }: { service: RegistryServiceDetailV3; why: string | false }) {
  const t = useT();
  const [edited, setEdited] = useState<RegistryClusterDetailV3>();
  const clusters = Object.values(service.clusterMap ?? {});
  if (!clusters.length)
    return (
      <Card>
        <Blank icon={HeartPulse} title={t.checks.none} text={service.ephemeral ? t.checks.noneText : t.checks.addFirst} />
      </Card>
    );
  return (
    <div className="flex flex-col gap-4">
      {service.ephemeral && (
        <Strip tone="info" icon={HeartPulse}>
          {t.checks.ephemeral}
        </Strip>
      )}
      <div className="grid gap-4 md:grid-cols-2 xl:grid-cols-3">
        {clusters.map((cluster) => (
          <Card
            key={cluster.clusterName}
            title={cluster.clusterName}
            actions={
              <Button writes icon={Pencil} why={why} onClick={() => setEdited(cluster)}>
                {t.common.edit}
              </Button>
            }
          >
            <Facts
              items={[
                [t.checks.check, described(t, cluster)],
                [t.services.metadata, <MetadataChips key="m" map={cluster.metadata} limit={20} />],
              ]}
            />
          </Card>
        ))}
      </div>
      {edited && <ClusterForm cluster={edited} onClose={() => setEdited(undefined)} />}
    </div>
  );
}
