import { RotateCcw } from 'lucide-react';
import { useState, type ReactNode } from 'react';
import type { BrowseInstanceLine } from '../../api/generated';
import { batchWrite, queryInstances } from '../../api/naming';
import { SaveDialog } from '../../form/dialog';
import { FieldGroup, PairsField, TextField } from '../../form/fields';
import { editing, useForm } from '../../form/form';
import { distinctKeys, numberFrom } from '../../form/rules';
import { fromPairs, toPairs, type Pair } from '../../form/values';
import { texts, useT } from '../../i18n';
import { number } from '../../lib/time';
import { Button } from '../../ui/button';
import { Switch } from '../../ui/choice';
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
function MetadataSource({ row, pair }: { row: BrowseInstanceLine; pair: Pair }) {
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

const valuesOf = (row: BrowseInstanceLine) => ({ weight: String(row.weight), enabled: row.enabled, metadata: toPairs(row.metadata) });

async function readInstance({ namespaceId, groupName, serviceName, clusterName, ip, port }: BrowseInstanceLine): Promise<BrowseInstanceLine> {
  const { pageItems } = await queryInstances({ namespaceId, groupName, serviceName, clusterName, q: ip, pageNo: 1, pageSize: 500 });
  const found = pageItems.find((one) => one.serviceName === serviceName && one.ip === ip && one.port === port);
  if (!found) throw new Error(texts().errors.missing);
  return found;
}

// The parameter replaces all overrides. A null hides a key that the client registers.
function metadataParam(row: BrowseInstanceLine, pairs: Pair[]): string {
  const hidden = Object.keys(row.client?.metadata ?? row.metadata ?? {}).map((key) => [key, null]);
  return JSON.stringify({ ...Object.fromEntries(hidden), ...fromPairs(pairs) });
}

/** Edits the weight, enabled state and metadata of an instance, and shows the source of each value. */
export function InstanceForm({ row, onClose }: { row: BrowseInstanceLine; onClose: () => void }) {
  const t = useT();
  const change = useInstanceWrite(row, onClose);
  const [latest, setLatest] = useState(row); // the instance that the form was last merged with
  const read = async () => {
    const stored = await readInstance(row);
    setLatest(stored);
    return stored;
  };
  const form = useForm({
    initial: valuesOf(row),
    edit: editing('instance', read, valuesOf),
    rules: ({ weight, metadata }) => ({ weight: numberFrom(weight, 0, 10_000) && t.instances.badWeight, metadata: distinctKeys(metadata) }),
    save: async ({ changed: { weight, enabled, metadata }, stored }) => {
      const { namespaceId, groupName, serviceName, clusterName, ip, port, ephemeral } = row;
      const params = {
        namespaceId,
        groupName,
        serviceName,
        clusterName,
        ip,
        port,
        ephemeral,
        weight,
        enabled,
        metadata: metadata && metadataParam(stored!, metadata),
      };
      if (weight === undefined && enabled === undefined && !metadata) return onClose(); // another user has made the same change
      await change.submit({
        write: { method: 'PUT', path: 'v3/console/ns/instance', params },
        label: enabled === false ? t.instances.actions.disable : t.common.save,
        done: t.common.saved,
      });
    },
  });
  const { enabled } = form.values;
  const reset = () => change.run({ write: batchWrite(row.namespaceId, 'reset', '', [row]), label: t.instances.actions.reset, done: t.common.saved });
  const said = row.operator ?? { weight: false, enabled: false, metadata: [] };
  const any = said.weight || said.enabled || Boolean(said.metadata?.length);
  return (
    <SaveDialog
      form={form}
      onClose={onClose}
      size="medium"
      title={`${row.ip}:${row.port}`}
      description={`${row.groupName} › ${row.serviceName} › ${row.clusterName}`}
      submit={t.common.save}
      why={!row.may.includes('w') && t.configs.mayNot}
    >
      <div className="grid gap-4 sm:grid-cols-2">
        <TextField
          form={form}
          name="weight"
          label={t.instances.weight}
          hint={<Source set={said.weight} client={t.instances.clientSays(number(row.client?.weight ?? 1, 2))} />}
          type="number"
          min={0}
          max={10_000}
          step="any"
        />
        <FieldGroup form={form} name="enabled">
          <span className="text-xs font-medium text-fg-2">{t.common.state}</span>
          <span className="flex h-8 items-center gap-2">
            <Switch checked={enabled} onChange={(on) => form.set('enabled', on)} label={t.instances.on} />
            {enabled ? t.instances.on : t.instances.off}
          </span>
          <Source set={said.enabled} client={t.instances.clientSays(row.client?.enabled === false ? t.instances.off : t.instances.on)} />
        </FieldGroup>
      </div>
      <PairsField form={form} name="metadata" label={t.services.metadata} source={(pair) => <MetadataSource row={latest} pair={pair} />} />
      {any && row.may.includes('w') && (
        <Button icon={RotateCcw} busy={change.busy} className="self-start" onClick={reset}>
          {t.instances.reset}
        </Button>
      )}
      {change.dialog}
    </SaveDialog>
  );
}
