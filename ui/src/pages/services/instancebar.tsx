import { Power, PowerOff, RotateCcw, Scale, ServerOff, Unplug, Wrench } from 'lucide-react';
import type { BrowseInstanceLine } from '../../api/generated';
import { TextField } from '../../form/fields';
import { useForm } from '../../form/form';
import { numberFrom } from '../../form/rules';
import { useT } from '../../i18n';
import { useDebounced } from '../../lib/debounce';
import { Button } from '../../ui/button';
import { PlanDialog } from '../bulk/plan';
import { KeepForm } from './keptdrains';

type InstanceAction = 'enable' | 'disable' | 'weight' | 'reset' | 'deregister';

/** A bulk action on the given instances, or a request to disable all instances on a host. */
export type InstanceAsk = { action: InstanceAction | 'keep'; rows: BrowseInstanceLine[] } | { host: string };

interface AskProps {
  ns: string;
  ask: InstanceAsk;
  onClose: () => void;
  onDone: () => void;
}

const chosen = ({ groupName, serviceName, clusterName, ip, port, ephemeral }: Partial<BrowseInstanceLine>) => ({
  groupName,
  serviceName,
  clusterName,
  ip,
  port,
  ephemeral,
});

/** Previews the effect of an action on each instance, and applies it. */
export function InstanceActions({ ns, ask, onClose, onDone }: AskProps) {
  const t = useT();
  const form = useForm({ initial: { weight: '1' }, rules: ({ weight }) => ({ weight: numberFrom(weight, 0, 10_000) }) });
  const weight = form.why ? '' : form.values.weight;
  const value = useDebounced(weight);
  const common = {
    stale: [
      ['instances', ns],
      ['services', ns],
    ],
    done: t.instances.done,
    again: (items: { target: Partial<BrowseInstanceLine> }[]) => items.map(({ target }) => chosen(target)),
    onClose,
    onDone,
  };
  if ('host' in ask) {
    return (
      <PlanDialog
        {...common}
        title={t.bulk.hostTitle(ask.host)}
        ask={{ action: 'instance.disable', namespaceId: ns, more: { host: ask.host } }}
        submit={t.instances.actions.disable}
        danger
      />
    );
  }
  const { action, rows } = ask;
  if (action === 'keep') {
    const { ip, port } = rows[0]!;
    const address = rows.some((row) => row.port !== port) ? ip : `${ip.includes(':') && !ip.startsWith('[') ? `[${ip}]` : ip}:${port}`;
    return <KeepForm ns={ns} address={address} onClose={onClose} onDone={onDone} />;
  }
  const weighs = action === 'weight';
  return (
    <PlanDialog
      {...common}
      title={t.instances.actionTitle(t.instances.actions[action], rows.length)}
      ask={form.why ? undefined : { action: `instance.${action}`, namespaceId: ns, selection: rows.map(chosen), ...(weighs ? { more: { value } } : {}) }}
      why={form.why || (weight !== value && t.bulk.planning)}
      submit={t.instances.actions[action]}
      danger={action === 'deregister' || action === 'disable'}
    >
      {weighs && <TextField form={form} name="weight" label={t.instances.weight} inputMode="decimal" className="max-w-60" />}
    </PlanDialog>
  );
}

/** The bulk actions for the selected instances. Each action shows a preview first. */
export function InstanceBar({ rows, onAsk }: { rows: BrowseInstanceLine[]; onAsk: (ask: InstanceAsk) => void }) {
  const t = useT();
  const several = rows.some((row) => row.namespaceId !== rows[0]!.namespaceId);
  const why = (rows.some((row) => !row.may.includes('w')) && t.configs.mayNot) || (several && t.instances.oneNamespace);
  const hosts = new Set(rows.map((row) => row.ip));
  const actions = [
    ['enable', Power],
    ['disable', PowerOff],
    ['weight', Scale],
    ['reset', RotateCcw],
    ['deregister', Unplug],
  ] as const;
  return (
    <div
      role="toolbar"
      aria-label={t.table.selected(rows.length)}
      className="sticky bottom-3 z-20 mx-auto my-3 flex w-fit max-w-full flex-wrap items-center gap-2 rounded-xl border border-line bg-raised px-3 py-2 shadow-pop"
    >
      <span className="px-1 text-sm font-medium">{t.table.selected(rows.length)}</span>
      {actions.map(([action, icon]) => (
        <Button key={action} icon={icon} why={why} onClick={() => onAsk({ action, rows })}>
          {t.instances.actions[action]}
        </Button>
      ))}
      {hosts.size === 1 && (
        <Button icon={Wrench} why={why} onClick={() => onAsk({ action: 'keep', rows })}>
          {t.instances.kept.start}
        </Button>
      )}
      {hosts.size === 1 && (
        <Button icon={ServerOff} why={why} onClick={() => onAsk({ host: rows[0]!.ip })}>
          {t.bulk.host(rows[0]!.ip)}
        </Button>
      )}
    </div>
  );
}
