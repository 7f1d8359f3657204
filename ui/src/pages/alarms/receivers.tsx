import { useQuery } from '@tanstack/react-query';
import { Pencil, Send, Trash2 } from 'lucide-react';
import { useState } from 'react';
import { alarmsKey, changeKinds, deleteReceiver, receiversQuery, saveReceiver, testReceiver, type Receiver } from '../../api/reliability';
import { teamsQuery } from '../../api/teams';
import { useAction } from '../../app/mutate';
import { useNamespaceNames, useNamespaceOptions } from '../../app/namespace';
import { useT } from '../../i18n';
import { settings } from '../../lib/settings';
import { Button, IconButton } from '../../ui/button';
import { Checkbox } from '../../ui/choice';
import { Confirm } from '../../ui/confirm';
import { FormDialog } from '../../ui/dialog';
import { Field } from '../../ui/field';
import { Card, Facts } from '../../ui/page';
import { optionsOf, Picker, type Option } from '../../ui/picker';
import { Blank, Loaded } from '../../ui/states';
import { Badge, State } from '../../ui/status';
import { Time } from '../../ui/time';
import { Refusal } from '../dns/write';
import { useConditions } from './conditions';
import { useDraft } from './draft';

const joined = (items?: string[]) => items?.join(', ') ?? '';

const labeled = (labels: Record<string, string>): Option[] => Object.entries(labels).map(([value, label]) => ({ value, label }));

const localZone = () => Intl.DateTimeFormat().resolvedOptions().timeZone;
const zonesWith = (stored = 'UTC') => Object.fromEntries(['UTC', localZone(), stored, ...Intl.supportedValuesOf('timeZone')].map((zone) => [zone, zone]));

export function ReceiverForm({ old, onClose }: { old?: Receiver; onClose: () => void }) {
  const t = useT();
  const words = t.alarms;
  const others = useQuery(receiversQuery).data;
  const { draft, edited, line, choice } = useDraft({
    name: old?.name ?? '',
    type: old?.type ?? 'webhook',
    secretUrl: '',
    secret: '',
    language: old?.language ?? settings.get().language,
    user: old?.user ?? '',
    from: old?.from ?? '',
    to: joined(old?.to),
    timeZone: old ? (old.timeZone ?? 'UTC') : localZone(),
  });
  const titles = useConditions();
  const namespaces = useNamespaceOptions();
  const teams = useQuery(teamsQuery).data;
  const [alarms, setAlarms] = useState(!old?.noAlarms);
  const [picked, setPicked] = useState({});
  const filters = { namespaces: old?.namespaces ?? [], teams: old?.teams ?? [], conditions: old?.conditions ?? [], changes: old?.changes ?? [], ...picked };
  const bind = (name: keyof typeof filters) => ({ value: filters[name], onChange: (values: string[]) => setPicked({ ...picked, [name]: values }) });
  const sendsShrunk = alarms && (!filters.conditions.length || filters.conditions.includes('service_shrunk'));
  const mail = draft.type === 'mail';
  const signs = draft.type !== 'wecom' && draft.type !== 'slack';
  const run = () =>
    saveReceiver({
      ...draft,
      ...(!mail && { user: '', from: '', to: '' }),
      ...(!signs && { secret: '' }),
      ...Object.fromEntries(Object.entries(filters).map(([name, values]) => [name, values.join()])),
      alarms: String(alarms),
    });
  const action = useAction({ run, done: t.common.saved, stale: [alarmsKey, teamsQuery.queryKey], then: onClose, fail: () => true });
  const incomplete = !draft.name.trim() || !(old || draft.secretUrl) || !(alarms || filters.changes.length);
  const taken = !old && others?.some((one) => one.name === draft.name.trim());
  return (
    <FormDialog
      open
      sticky={edited || Object.keys(picked).length > 0}
      onClose={onClose}
      title={old?.name ?? words.addReceiver}
      submit={t.common.save}
      why={incomplete ? words.incomplete : taken && words.taken}
      busy={action.isPending}
      onSubmit={() => action.mutate()}
    >
      <div className="grid gap-3 sm:grid-cols-2">
        {line('name', t.common.name, false, { autoFocus: !old, disabled: Boolean(old) })}
        {choice('type', words.type, words.types, Boolean(old))}
      </div>
      <div className="grid gap-3 sm:grid-cols-2">
        <Field label={t.nav.namespaces} hint={filters.namespaces.length > 0 && words.namespacesHint}>
          {(props) => <Picker {...props} {...bind('namespaces')} options={namespaces} />}
        </Field>
        <Field label={words.teams} hint={filters.teams.length > 0 && words.teamsHint}>
          {(props) => <Picker {...props} {...bind('teams')} options={optionsOf(teams?.map((one) => one.name))} custom />}
        </Field>
      </div>
      {line('secretUrl', 'URL', old ? words.keeps : mail ? words.mailHint : words.urlHint, { placeholder: old && `${old.origin}…` })}
      {mail && (
        <div className="grid gap-3 sm:grid-cols-2">
          {line('from', words.from)}
          {line('user', words.user, false, { placeholder: draft.from })}
        </div>
      )}
      {signs &&
        line('secret', mail ? words.password : words.secret, old?.hasSecret ? (draft.secretUrl ? words.again : words.keeps) : words.optional, {
          type: 'password',
          autoComplete: 'new-password',
        })}
      {mail && line('to', words.to, t.catalog.commas)}
      <Checkbox label={words.sendAlarms} checked={alarms} onChange={setAlarms} />
      <div className="grid gap-3 sm:grid-cols-2">
        <Field label={words.title}>{(props) => <Picker {...props} {...bind('conditions')} options={labeled(titles)} disabled={!alarms} />}</Field>
        <Field label={words.changes}>
          {(props) => (
            <Picker
              {...props}
              {...bind('changes')}
              options={changeKinds.map((value) => ({ value, label: words.changeKinds[value] }))}
              placeholder={words.noAlarmsSent}
            />
          )}
        </Field>
        {choice('language', words.language, { en: 'English', zh: '中文' })}
        {choice('timeZone', words.timeZone, zonesWith(old?.timeZone))}
      </div>
      {sendsShrunk && <p className="text-xs text-fg-2">{t.teams.threshold(titles.service_shrunk ?? '')}</p>}
      {filters.changes.length > 0 && <p className="text-xs text-fg-2">{words.changesHint}</p>}
      <Refusal error={action.error} />
    </FormDialog>
  );
}

function ReceiverCard({ receiver }: { receiver: Receiver }) {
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
