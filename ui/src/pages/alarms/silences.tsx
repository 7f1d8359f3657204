import { useQuery } from '@tanstack/react-query';
import { BellOff } from 'lucide-react';
import { addSilence, alarmsKey, endSilence, silencesQuery } from '../../api/reliability';
import { useAction } from '../../app/mutate';
import { useNamespaceNames } from '../../app/namespace';
import { NamespaceSelect, ServiceInput } from '../../app/references';
import { owned, useMe } from '../../app/server';
import { SaveDialog } from '../../form/dialog';
import { CheckField, FormField, SelectField, TextField } from '../../form/fields';
import { useForm } from '../../form/form';
import { atMostBytes } from '../../form/rules';
import { useT } from '../../i18n';
import { duration } from '../../lib/time';
import { Button } from '../../ui/button';
import { Select } from '../../ui/field';
import { Card } from '../../ui/page';
import { Blank, Loaded } from '../../ui/states';
import { Table } from '../../ui/table';
import { Time } from '../../ui/time';
import { useRefresh } from '../services/slaparts';
import { useConditions } from './conditions';
import type { Entry } from './entries';

const minutes = [30, 120, 480, 1440, 10_080, 43_200];

const maxText = 512; // bytes

/** Reports whether a silence matches every alarm of its namespace, or of the server if it has no namespace. */
const isUnfiltered = ({ condition, groupName, name }: Record<'condition' | 'groupName' | 'name', string>) => !condition && !groupName && /^\**$/.test(name);

export function SilenceForm({ alarm, onClose }: { alarm?: Entry; onClose: () => void }) {
  const t = useT();
  const nameOf = useNamespaceNames();
  const titles = useConditions();
  const me = useMe();
  const { namespaceId = owned(me)[0] ?? '', groupName = '', name = '' } = alarm?.subject ?? {};
  const form = useForm({
    initial: { condition: alarm?.condition ?? '', namespaceId, groupName, name, duration: '120m', comment: '', everything: false },
    rules: (values) => ({
      everything: isUnfiltered(values) && !values.everything && t.alarms.chooseScope,
      groupName: atMostBytes(values.groupName, maxText),
      name: atMostBytes(values.name, maxText),
      comment: atMostBytes(values.comment, maxText),
    }),
    save: ({ values: { everything: _, ...silence } }) => addSilence({ ...silence, name: silence.name || '*' }),
    done: t.common.saved,
    stale: [alarmsKey],
    then: onClose,
  });
  const { values } = form;
  const namespace = {
    value: values.namespaceId,
    onChange: (event: { target: { value: string } }) => {
      form.set('namespaceId', event.target.value);
      if (values.everything) form.set('everything', false); // the choice applied to the previous namespace
    },
  };
  return (
    <SaveDialog form={form} onClose={onClose} title={t.alarms.addSilence} submit={t.common.save}>
      <div className="grid gap-3 sm:grid-cols-2">
        <SelectField form={form} name="condition" label={t.alarms.condition} options={Object.entries({ '': t.common.all, ...titles })} />
        <SelectField form={form} name="duration" label={t.alarms.lasted} options={minutes.map((n) => [`${n}m`, duration(n * 60)])} />
        <FormField form={form} name="namespaceId" label={t.common.namespace}>
          {(props) =>
            me.admin ? (
              <NamespaceSelect {...props} {...namespace}>
                <option value="">{t.common.all}</option>
              </NamespaceSelect>
            ) : (
              <Select {...props} {...namespace}>
                {owned(me).map((ns) => (
                  <option key={ns} value={ns}>
                    {nameOf(ns)}
                  </option>
                ))}
              </Select>
            )
          }
        </FormField>
        <TextField form={form} name="groupName" label={t.common.group} placeholder={t.common.all} />
      </div>
      <FormField form={form} name="name" label={t.common.name} hint={t.alarms.nameHint}>
        {(props) => <ServiceInput {...props} {...form.bind('name')} placeholder={t.common.all} ns={values.namespaceId} group={values.groupName} />}
      </FormField>
      <TextField form={form} name="comment" label={t.alarms.comment} autoFocus />
      {isUnfiltered(values) && (
        <CheckField
          form={form}
          name="everything"
          label={values.namespaceId ? t.alarms.everythingIn(nameOf(values.namespaceId)) : t.alarms.everything}
          hint={!values.everything && !form.problemOf('everything') && t.alarms.chooseScope}
        />
      )}
    </SaveDialog>
  );
}

export function Silences() {
  const titles = useConditions();
  const t = useT();
  const nameOf = useNamespaceNames();
  const query = useQuery({ ...silencesQuery, refetchInterval: useRefresh() });
  const end = useAction({ run: endSilence, stale: [alarmsKey] });
  return (
    <Card flush>
      <Loaded query={query}>
        {(rows) =>
          !rows.length ? (
            <Blank icon={BellOff} title={t.alarms.noSilences} text={t.alarms.noSilencesText} />
          ) : (
            <Table
              label={t.alarms.silences}
              rows={rows}
              rowKey={(row) => row.id}
              columns={[
                {
                  key: 'what',
                  title: t.alarms.title,
                  cell: (row) => (
                    <div className="py-1.5 wrap-anywhere">
                      {[row.namespaceId && nameOf(row.namespaceId), row.groupName, row.name].map((part) => part ?? '*').join(' / ')}
                      <div className="text-xs text-fg-3">{row.condition ? titles[row.condition] : t.common.all}</div>
                    </div>
                  ),
                },
                {
                  key: 'comment',
                  title: t.alarms.comment,
                  width: '35%',
                  wide: true,
                  cell: (row) => <span className="wrap-anywhere">{[row.comment, row.author].filter(Boolean).join(' · ') || '–'}</span>,
                },
                { key: 'until', title: t.alarms.until, width: '8rem', narrow: '5.5rem', cell: (row) => <Time at={row.until} /> },
                {
                  key: 'act',
                  title: t.common.actions,
                  quiet: true,
                  width: '7rem',
                  align: 'end',
                  cell: (row) => (
                    <Button writes busy={end.isPending && end.variables === row.id} onClick={() => end.mutate(row.id)}>
                      {t.alarms.endNow}
                    </Button>
                  ),
                },
              ]}
            />
          )
        }
      </Loaded>
    </Card>
  );
}
