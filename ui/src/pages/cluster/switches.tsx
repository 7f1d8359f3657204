import { useQuery } from '@tanstack/react-query';
import { Pencil } from 'lucide-react';
import { useState } from 'react';
import type { RegistrySwitchLine } from '../../api/generated';
import { getSwitches, putSwitch } from '../../api/session';
import { mayGlobal, useMe } from '../../app/server';
import { SaveDialog } from '../../form/dialog';
import { SelectField, TextField } from '../../form/fields';
import { editing, useForm } from '../../form/form';
import { integerAtLeast, numberFrom } from '../../form/rules';
import { useT } from '../../i18n';
import { IconButton } from '../../ui/button';
import { Card, PageHead } from '../../ui/page';
import { Loaded, RowSkeleton } from '../../ui/states';
import { Table } from '../../ui/table';

// Maps the listed name of each switch to the name that sets it. Other switches are read-only or have no effect.
const setters: Record<string, string> = {
  defaultPushCacheMillis: 'pushCacheMillis',
  clientBeatInterval: 'clientBeatInterval',
  healthCheckEnabled: 'check',
  distroEnabled: 'distro',
  pushEnabled: 'pushEnabled',
  checkTimes: 'healthCheckTimes',
  httpHealthParams: 'httpHealthParams',
  tcpHealthParams: 'tcpHealthParams',
  mysqlHealthParams: 'mysqlHealthParams',
  lightBeatEnabled: 'lightBeatEnabled',
  overriddenServerStatus: 'overriddenServerStatus',
  defaultInstanceEphemeral: 'defaultInstanceEphemeral',
};

const scalar = (value: unknown) => typeof value === 'boolean' || typeof value === 'number' || typeof value === 'string';
const shown = (value: unknown) => (scalar(value) ? String(value) : value === null ? '' : JSON.stringify(value));

// The smallest value that the server accepts for each integer switch.
const minimums: Record<string, number> = { defaultPushCacheMillis: 10_000, clientBeatInterval: 1, checkTimes: 1 };

const statuses = ['UP', 'DOWN', 'STARTING', 'PAUSED', 'READ_ONLY', 'WRITE_ONLY'];

// The timing of a health check has three fields. Any other switch has a single value.
function valuesOf(stored: unknown) {
  const { min = '', max = '', factor = '' } = (scalar(stored) ? {} : (stored ?? {})) as Record<string, number>;
  return { value: scalar(stored) ? String(stored) : '', min: String(min), max: String(max), factor: String(factor) };
}

function Change({ one: { name, value: stored }, onClose }: { one: RegistrySwitchLine; onClose: () => void }) {
  const t = useT();
  const words = t.switches;
  const minimum = minimums[name];
  const isTiming = name.endsWith('HealthParams');
  const [lowestMin, lowestMax] = name === 'mysqlHealthParams' ? [1, 1] : [500, 3000];
  const form = useForm({
    initial: valuesOf(stored),
    edit: editing('switch', async () => (await getSwitches()).find((one) => one.name === name)?.value, valuesOf),
    rules: ({ value, min, max, factor }) => ({
      value: minimum !== undefined && integerAtLeast(value, minimum),
      min: isTiming && integerAtLeast(min, lowestMin),
      max: isTiming && (integerAtLeast(max, lowestMax) || (Number(max) < Number(min) && words.belowMinimum)),
      factor: isTiming && numberFrom(factor, 0, 1),
    }),
    save: ({ values: { value, min, max, factor } }) => {
      const timing = JSON.stringify({ min: Number(min), max: Number(max), factor: Number(factor) });
      return putSwitch(setters[name]!, isTiming ? timing : minimum ? String(Number(value)) : value || 'null'); // null removes the status override
    },
    done: t.common.saved,
    stale: [['switches']],
    then: onClose,
  });
  const choices: [string, string][] =
    typeof stored === 'boolean'
      ? [
          ['true', t.common.on],
          ['false', t.common.off],
        ]
      : [...new Set(['', ...statuses, form.typed.value])].map((status) => [status, status || words.noOverride]);
  return (
    <SaveDialog form={form} onClose={onClose} title={name} description={words.about(words.docs[name])} submit={t.common.save}>
      {isTiming ? (
        (['min', 'max', 'factor'] as const).map((part) => <TextField key={part} form={form} name={part} label={words.timing[part]} inputMode="decimal" />)
      ) : minimum ? (
        <TextField form={form} name="value" label={t.common.value} hint={t.form.integerAtLeast(minimum)} inputMode="numeric" />
      ) : (
        <SelectField form={form} name="value" label={t.common.value} options={choices} />
      )}
    </SaveDialog>
  );
}

/** The runtime switches of the naming module. */
export function SwitchesPage() {
  const t = useT();
  const me = useMe();
  const [edited, setEdited] = useState<RegistrySwitchLine>();
  const query = useQuery<RegistrySwitchLine[]>({ queryKey: ['switches'], queryFn: getSwitches });
  const writes = mayGlobal(me, 'switches', 'w');
  return (
    <>
      <PageHead title={t.nav.switches} text={t.switches.text} />
      <Card flush>
        <Loaded query={query} shape={<RowSkeleton />}>
          {(list) => (
            <Table
              label={t.nav.switches}
              rows={[...list].sort((a, b) => Number(b.name in setters) - Number(a.name in setters))}
              rowKey={(one) => one.name}
              columns={[
                {
                  key: 'name',
                  title: t.common.name,
                  cell: (one) => (
                    <span className="block min-w-40 py-0.5">
                      <span className="font-mono text-xs wrap-anywhere">{one.name}</span>
                      <span className="block text-xs text-fg-3">{t.switches.docs[one.name] ?? t.switches.idle}</span>
                    </span>
                  ),
                },
                {
                  key: 'value',
                  title: t.common.value,
                  width: '45%',
                  narrow: '30%',
                  cell: (one) => <span className="font-mono text-xs wrap-anywhere">{shown(one.value) || '–'}</span>,
                },
                {
                  key: 'actions',
                  title: t.common.actions,
                  quiet: true,
                  width: '3.5rem',
                  align: 'end',
                  cell: (one) =>
                    writes && setters[one.name] && <IconButton label={`${t.common.edit} ${one.name}`} icon={Pencil} onClick={() => setEdited(one)} />,
                },
              ]}
            />
          )}
        </Loaded>
      </Card>
      {edited && <Change one={edited} onClose={() => setEdited(undefined)} />}
    </>
  );
}
