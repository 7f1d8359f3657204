import { RotateCcw } from 'lucide-react';
import { useState, type ReactNode } from 'react';
import { batchWrite, type InstanceRow } from '../../api/naming';
import { useT } from '../../i18n';
import { number } from '../../lib/time';
import { Button } from '../../ui/button';
import { Switch } from '../../ui/choice';
import { FormDialog } from '../../ui/dialog';
import { Field, Input } from '../../ui/field';
import { MetadataEditor } from '../../ui/metadata';
import { fromPairs, toPairs, type Pair } from '../../form/values';
import { Badge } from '../../ui/status';
import { useInstanceWrite } from './instancewrite';

function Source({ set, client }: { set: boolean; client: ReactNode }) {
  const t = useT();
  return (
    <span className="flex flex-wrap items-center gap-2 text-xs text-fg-3">
      <Badge level={set ? 'info' : 'unknown'}>{set ? t.instances.fromOperator : t.instances.fromClient}</Badge>
      {set && client}
    </span>
  );
}

// Shows the source of a metadata value. An override also shows the client's value, and an unsaved edit has no source.
function MetadataSource({ row, pair }: { row: InstanceRow; pair: Pair }) {
  const t = useT();
  const client = row.client?.metadata?.[pair.key];
  if (row.metadata?.[pair.key] !== pair.value) return <Badge level="warn">{t.instances.unsaved}</Badge>;
  return (
    <Source
      set={row.operator?.metadata?.includes(pair.key) ?? false}
      client={client === undefined ? t.instances.clientSilent : t.instances.clientSays(client)}
    />
  );
}

/** Edits the weight, enabled state and metadata of an instance, and shows the source of each value. */
export function InstanceForm({ row, onClose }: { row: InstanceRow; onClose: () => void }) {
  const t = useT();
  const [weight, setWeight] = useState(String(row.weight));
  const [enabled, setEnabled] = useState(row.enabled);
  const [pairs, setPairs] = useState(toPairs(row.metadata));
  const change = useInstanceWrite(row, onClose);
  const save = () => {
    const { namespaceId, groupName, serviceName, clusterName, ip, port, ephemeral } = row;
    const switched = enabled === row.enabled ? undefined : enabled; // a drained instance must not stay disabled after a weight edit
    const params = {
      namespaceId,
      groupName,
      serviceName,
      clusterName,
      ip,
      port,
      ephemeral,
      weight,
      enabled: switched,
      metadata: JSON.stringify(fromPairs(pairs)),
    };
    change.run({
      write: { method: 'PUT', path: 'v3/console/ns/instance', params },
      label: enabled ? t.common.save : t.instances.actions.disable,
      done: t.common.saved,
    });
  };
  const reset = () => change.run({ write: batchWrite(row.namespaceId, 'reset', '', [row]), label: t.instances.actions.reset, done: t.common.saved });
  const value = Number(weight);
  const why = !row.may.includes('w') ? t.configs.mayNot : !(weight !== '' && value >= 0 && value <= 10_000) && t.instances.badWeight;
  const said = row.operator ?? { weight: false, enabled: false, metadata: [] };
  const any = said.weight || said.enabled || Boolean(said.metadata?.length);
  return (
    <FormDialog
      open
      onClose={onClose}
      size="medium"
      title={`${row.ip}:${row.port}`}
      description={`${row.groupName} › ${row.serviceName} › ${row.clusterName}`}
      submit={t.common.save}
      why={why}
      busy={change.busy}
      onSubmit={save}
    >
      <div className="grid gap-4 sm:grid-cols-2">
        <Field label={t.instances.weight} hint={<Source set={said.weight} client={t.instances.clientSays(number(row.client?.weight ?? 1, 2))} />}>
          {(props) => <Input {...props} type="number" min={0} max={10_000} step="any" value={weight} onChange={(event) => setWeight(event.target.value)} />}
        </Field>
        <div className="flex flex-col gap-1">
          <span className="text-xs font-medium text-fg-2">{t.common.state}</span>
          <span className="flex h-8 items-center gap-2">
            <Switch checked={enabled} onChange={setEnabled} label={t.instances.on} />
            {enabled ? t.instances.on : t.instances.off}
          </span>
          <Source set={said.enabled} client={t.instances.clientSays(row.client?.enabled === false ? t.instances.off : t.instances.on)} />
        </div>
      </div>
      <MetadataEditor label={t.services.metadata} pairs={pairs} onChange={setPairs} source={(pair) => <MetadataSource row={row} pair={pair} />} />
      {any && row.may.includes('w') && (
        <Button icon={RotateCcw} busy={change.busy} className="self-start" onClick={reset}>
          {t.instances.reset}
        </Button>
      )}
      {change.dialog}
    </FormDialog>
  );
}
