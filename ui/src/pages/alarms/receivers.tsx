import { useQuery } from '@tanstack/react-query';
import { Pencil, Send, Trash2 } from 'lucide-react';
import { useState } from 'react';
import type { AlarmReceiverView } from '../../api/generated';
import { alarmsKey, changeKinds, deleteReceiver, receiversQuery, saveReceiver, testReceiver } from '../../api/reliability';
import { teamsQuery } from '../../api/teams';
import { useAction } from '../../app/mutate';
import { useNamespaceNames, useNamespaceOptions } from '../../app/namespace';
import { SaveDialog } from '../../form/dialog';
import { CheckField, FormField, SelectField, TextField } from '../../form/fields';
import { editing, useForm } from '../../form/form';
import { atMostBytes, required } from '../../form/rules';
import { changesOf, itemsOf } from '../../form/values';
import { texts, useT } from '../../i18n';
import { settings } from '../../lib/settings';
import { Button, IconButton } from '../../ui/button';
import { Confirm } from '../../ui/confirm';
import { Card, Facts } from '../../ui/page';
import { optionsOf, Picker, type Option } from '../../ui/picker';
import { Blank, Loaded } from '../../ui/states';
import { Badge, State } from '../../ui/status';
import { Time } from '../../ui/time';
import { useConditions } from './conditions';

const joined = (items?: string[]) => items?.join(', ') ?? '';

const labeled = (labels: Record<string, string>): Option[] => Object.entries(labels).map(([value, label]) => ({ value, label }));

const localZone = () => Intl.DateTimeFormat().resolvedOptions().timeZone;
const zonesWith = (stored: string) => [...new Set(['UTC', localZone(), stored, ...Intl.supportedValuesOf('timeZone')])];

// The server never returns the URL or the secret, so a blank value keeps the stored value.
const valuesOf = (old?: AlarmReceiverView) => ({
  name: old?.name ?? '',
  type: old?.type ?? 'webhook',
  secretUrl: '',
  secret: '',
  language: old?.language ?? settings.get().language,
  user: old?.user ?? '',
  from: old?.from ?? '',
  to: joined(old?.to),
  timeZone: old ? (old.timeZone ?? 'UTC') : localZone(),
  alarms: !old?.noAlarms,
  namespaces: old?.namespaces ?? [],
  teams: old?.teams ?? [],
  conditions: old?.conditions ?? [],
  changes: (old?.changes ?? []) as string[],
});

const takesSecret = (type: AlarmReceiverView['type']) => type !== 'wecom' && type !== 'slack';

function paramsOf({ secret, user, from, to, namespaces, teams, conditions, changes, ...rest }: ReturnType<typeof valuesOf>) {
  return {
    ...rest,
    ...(takesSecret(rest.type) && { secret }),
    ...(rest.type === 'mail' && { user, from, to: itemsOf(to).join() }),
    namespaces: namespaces.join(),
    teams: teams.join(),
    conditions: conditions.join(),
    changes: changes.join(),
  };
}

const isEmail = (text: string) => /^[^\s@<>]+@[^\s@<>]+$/.test(text);

function urlRule(url: string, scheme: string): string | false {
  return !new RegExp(`^${scheme}s?://[^\\s/]`, 'i').test(url) && texts().alarms.badUrl(scheme);
}

const findReceiver = async (name: string) => (await receiversQuery.queryFn()).find((one) => one.name === name);

async function readReceiver(name: string): Promise<AlarmReceiverView> {
  const found = await findReceiver(name);
  if (!found) throw new Error(texts().errors.missing);
  return found;
}

export function ReceiverForm({ old, onClose }: { old?: AlarmReceiverView; onClose: () => void }) {
  const t = useT();
  const words = t.alarms;
  const others = useQuery(receiversQuery).data;
  const titles = useConditions();
  const namespaces = useNamespaceOptions();
  const teams = useQuery(teamsQuery).data;
  const form = useForm({
    initial: valuesOf(old),
    edit: old && editing('receiver', () => readReceiver(old.name), valuesOf),
    raw: ['secret'],
    rules: ({ name, type, secretUrl, from, to, alarms, changes }) => ({
      name: !old && (required(name) || atMostBytes(name, 512) || (others?.some((one) => one.name === name) && words.taken)),
      secretUrl: (!old || secretUrl !== '') && urlRule(secretUrl, type === 'mail' ? 'smtp' : 'http'),
      from: type === 'mail' && !isEmail(from) && words.badFrom,
      to: type === 'mail' && !(itemsOf(to).length && itemsOf(to).every(isEmail)) && words.badTo,
      alarms: !alarms && !changes.length && words.nothingSent,
    }),
    save: async ({ values, before }) => {
      const params = paramsOf(values);
      if (old) return saveReceiver({ ...changesOf(paramsOf(before), params), name: old.name, ...(values.secretUrl && { secret: values.secret }) });
      if (await findReceiver(values.name)) throw new Error(words.taken); // the endpoint would replace that receiver
      return saveReceiver(params);
    },
    done: t.common.saved,
    stale: [alarmsKey, teamsQuery.queryKey],
    then: onClose,
  });
  const { values } = form;
  const bind = (name: 'namespaces' | 'teams' | 'conditions' | 'changes') => ({ value: values[name], onChange: (items: string[]) => form.set(name, items) });
  const sendsShrunk = values.alarms && (!values.conditions.length || values.conditions.includes('service_shrunk'));
  const mail = values.type === 'mail';
  return (
    <SaveDialog form={form} onClose={onClose} title={old?.name ?? words.addReceiver} submit={t.common.save}>
      <div className="grid gap-3 sm:grid-cols-2">
        <TextField form={form} name="name" label={t.common.name} autoFocus={!old} disabled={Boolean(old)} />
        <SelectField form={form} name="type" label={words.type} options={Object.entries(words.types)} disabled={Boolean(old)} />
      </div>
      <div className="grid gap-3 sm:grid-cols-2">
        <FormField form={form} name="namespaces" label={t.nav.namespaces} hint={values.namespaces.length > 0 && words.namespacesHint}>
          {(props) => <Picker {...props} {...bind('namespaces')} options={namespaces} />}
        </FormField>
        <FormField form={form} name="teams" label={words.teams} hint={values.teams.length > 0 && words.teamsHint}>
          {(props) => <Picker {...props} {...bind('teams')} options={optionsOf(teams?.map((one) => one.name))} custom />}
        </FormField>
      </div>
      <TextField
        form={form}
        name="secretUrl"
        label="URL"
        hint={old ? words.keeps : mail ? words.mailHint : words.urlHint}
        placeholder={old && `${old.origin}…`}
      />
      {mail && (
        <div className="grid gap-3 sm:grid-cols-2">
          <TextField form={form} name="from" label={words.from} />
          <TextField form={form} name="user" label={words.user} placeholder={values.from} />
        </div>
      )}
      {takesSecret(values.type) && (
        <TextField
          form={form}
          name="secret"
          label={mail ? words.password : words.secret}
          hint={old?.hasSecret ? (values.secretUrl ? words.again : words.keeps) : words.optional}
          type="password"
          autoComplete="new-password"
        />
      )}
      {mail && <TextField form={form} name="to" label={words.to} hint={t.catalog.commas} />}
      <CheckField form={form} name="alarms" label={words.sendAlarms} />
      <div className="grid gap-3 sm:grid-cols-2">
        <FormField form={form} name="conditions" label={words.title}>
          {(props) => <Picker {...props} {...bind('conditions')} options={labeled(titles)} disabled={!values.alarms} />}
        </FormField>
        <FormField form={form} name="changes" label={words.changes}>
          {(props) => (
            <Picker
              {...props}
              {...bind('changes')}
              options={changeKinds.map((value) => ({ value, label: words.changeKinds[value] }))}
              placeholder={words.noAlarmsSent}
            />
          )}
        </FormField>
        <SelectField form={form} name="language" label={words.language} options={Object.entries({ en: 'English', zh: '中文' })} />
        <SelectField form={form} name="timeZone" label={words.timeZone} options={zonesWith(values.timeZone).map((zone) => [zone, zone])} />
      </div>
      {sendsShrunk && <p className="text-xs text-fg-2">{t.teams.threshold(titles.service_shrunk ?? '')}</p>}
      {values.changes.length > 0 && <p className="text-xs text-fg-2">{words.changesHint}</p>}
    </SaveDialog>
  );
}

function ReceiverCard({ receiver }: { receiver: AlarmReceiverView }) {
  const t = useT();
  const words = t.alarms;
  const titles = useConditions();
  const nameOf = useNamespaceNames();
  const { name, lastDelivery: last } = receiver;
  const [dialog, setDialog] = useState<'edit' | 'delete'>();
  const close = () => setDialog(undefined);
  const test = useAction({ run: () => testReceiver(name), stale: [alarmsKey] });
  const remove = useAction({ run: () => deleteReceiver(name), stale: [alarmsKey, teamsQuery.queryKey], then: close });
  return (
    <Card
      title={
        <span className="wrap-anywhere">
          {name} <Badge>{words.types[receiver.type]}</Badge>
        </span>
      }
      actions={
        <div className="flex items-center gap-1">
          <Button icon={Send} busy={test.isPending} onClick={() => test.mutate()}>
            {words.test}
          </Button>
          <IconButton icon={Pencil} label={t.common.edit} onClick={() => setDialog('edit')} />
          <IconButton icon={Trash2} label={t.common.delete} onClick={() => setDialog('delete')} />
        </div>
      }
    >
      <Facts
        items={[
          [words.to, joined(receiver.to) || receiver.origin],
          [words.title, receiver.noAlarms ? words.noAlarmsSent : joined(receiver.conditions?.map((one) => titles[one] ?? one)) || t.common.all],
          receiver.changes && [words.changes, joined(receiver.changes.map((one) => words.changeKinds[one] ?? one))],
          receiver.namespaces && [t.nav.namespaces, joined(receiver.namespaces.map((id) => nameOf(id)))],
          receiver.teams && [words.teams, joined(receiver.teams)],
          [words.timeZone, receiver.timeZone ?? 'UTC'],
          [
            words.last,
            last && (
              <>
                <State level={last.error ? 'bad' : 'ok'}>{last.error ? words.failed : words.delivered}</State> <Time at={last.at} />
                <div className="text-xs text-bad">{last.error}</div>
              </>
            ),
          ],
        ]}
      />
      {dialog === 'edit' && <ReceiverForm old={receiver} onClose={close} />}
      <Confirm
        open={dialog === 'delete'}
        onClose={close}
        title={words.deleteTitle(name)}
        submit={t.common.delete}
        busy={remove.isPending}
        onConfirm={() => remove.mutate()}
      >
        <p>{words.deleteText}</p>
      </Confirm>
    </Card>
  );
}

export function Receivers() {
  const { alarms } = useT();
  const query = useQuery(receiversQuery);
  return (
    <Loaded query={query}>
      {(all) =>
        all.length ? (
          <div className="grid gap-4 lg:grid-cols-2">
            {all.map((one) => (
              <ReceiverCard key={one.name} receiver={one} />
            ))}
          </div>
        ) : (
          <Card flush>
            <Blank icon={Send} title={alarms.noReceivers} text={Object.values(alarms.types).join(' · ')} />
          </Card>
        )
      }
    </Loaded>
  );
}
