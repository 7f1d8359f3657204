import { useQuery } from '@tanstack/react-query';
import { Pencil, Send, Trash2 } from 'lucide-react';
import { useState } from 'react';
import {
  alarmsKey,
  changeKinds,
  deleteReceiver,
  receiversQuery,
  saveReceiver,
  testReceiver,
  type ChangeKind,
  type Condition,
  type Receiver,
} from '../../api/reliability';
import { teamsQuery } from '../../api/teams';
import { useAct } from '../../app/mutate';
import { useT } from '../../i18n';
import { settings } from '../../lib/settings';
import { Button, IconButton } from '../../ui/button';
import { Checkbox } from '../../ui/choice';
import { Confirm } from '../../ui/confirm';
import { FormDialog } from '../../ui/dialog';
import { Card, Facts } from '../../ui/page';
import { Blank, Loaded } from '../../ui/states';
import { Badge, State } from '../../ui/status';
import { Time } from '../../ui/time';
import { Refusal } from '../dns/write';
import { useConditions } from './conditions';
import { useDraft } from './draft';

const joined = (items?: string[]) => items?.join(', ') ?? '';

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
    namespaces: joined(old?.namespaces),
    teams: joined(old?.teams),
  });
  const titles = useConditions();
  const conditions = Object.keys(titles);
  const [some, setChosen] = useState<readonly Condition[] | undefined>(old?.conditions);
  const chosen = some ?? conditions;
  const [alarms, setAlarms] = useState(!old?.noAlarms);
  const [changes, setChanges] = useState<readonly ChangeKind[]>(old?.changes ?? []);
  const mail = draft.type === 'mail';
  const signs = draft.type !== 'wecom' && draft.type !== 'slack';
  const run = () =>
    saveReceiver({
      ...draft,
      ...(!mail && { user: '', from: '', to: '' }),
      ...(!signs && { secret: '' }),
      conditions: chosen.length < conditions.length ? chosen.join() : '',
      alarms: String(alarms),
      changes: changes.join(),
    });
  const act = useAct({ run, done: t.common.saved, stale: [alarmsKey, teamsQuery.queryKey], then: onClose, fail: () => true });
  const incomplete = !draft.name.trim() || !(old || draft.secretUrl) || !(alarms ? chosen : changes).length;
  const taken = !old && others?.some((one) => one.name === draft.name.trim());
  const all = { placeholder: t.common.all };
  return (
    <FormDialog
      open
      sticky={edited}
      onClose={onClose}
      title={old?.name ?? words.addReceiver}
      submit={t.common.save}
      why={incomplete ? words.incomplete : taken && words.taken}
      busy={act.isPending}
      onSubmit={() => act.mutate()}
    >
      <div className="grid gap-3 sm:grid-cols-3">
        {line('name', t.common.name, false, { autoFocus: !old, disabled: Boolean(old) })}
        {choice('type', words.type, words.types, Boolean(old))}
        {choice('language', words.language, { en: 'English', zh: '中文' })}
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
      {mail && line('to', words.to, t.cards.commas)}
      <fieldset className="grid gap-2 sm:grid-cols-2">
        <legend className="mb-2 text-xs font-medium text-fg-2">{words.title}</legend>
        <div className="sm:col-span-2">
          <Checkbox label={words.sendAlarms} checked={alarms} onChange={setAlarms} />
        </div>
        {alarms &&
          conditions.map((one) => (
            <Checkbox
              key={one}
              label={titles[one] ?? one}
              checked={chosen.includes(one)}
              onChange={(on) => setChosen(conditions.filter((other) => (other === one ? on : chosen.includes(other))))}
            />
          ))}
      </fieldset>
      {alarms && chosen.includes('service_shrunk') && <p className="text-xs text-fg-2">{t.teams.threshold(titles.service_shrunk ?? '')}</p>}
      <fieldset className="grid gap-2 sm:grid-cols-3">
        <legend className="mb-2 text-xs font-medium text-fg-2">{words.changes}</legend>
        {changeKinds.map((one) => (
          <Checkbox
            key={one}
            label={words.changeKinds[one]}
            checked={changes.includes(one)}
            onChange={(on) => setChanges(changeKinds.filter((other) => (other === one ? on : changes.includes(other))))}
          />
        ))}
      </fieldset>
      {changes.length > 0 && <p className="text-xs text-fg-2">{words.changesHint}</p>}
      <div className="grid gap-3 sm:grid-cols-2">
        {line('namespaces', t.nav.namespaces, words.namespacesHint, all)}
        {line('teams', words.teams, words.teamsHint, all)}
      </div>
      <Refusal error={act.error} />
    </FormDialog>
  );
}

function ReceiverCard({ receiver }: { receiver: Receiver }) {
  const t = useT();
  const words = t.alarms;
  const titles = useConditions();
  const { name, lastDelivery: last } = receiver;
  const [dialog, setDialog] = useState<'edit' | 'delete'>();
  const close = () => setDialog(undefined);
  const test = useAct({ run: () => testReceiver(name), stale: [alarmsKey] });
  const remove = useAct({ run: () => deleteReceiver(name), stale: [alarmsKey, teamsQuery.queryKey], then: close });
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
          receiver.namespaces && [t.nav.namespaces, joined(receiver.namespaces)],
          receiver.teams && [words.teams, joined(receiver.teams)],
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
