import { useQuery } from '@tanstack/react-query';
import { BellOff } from 'lucide-react';
import { addSilence, alarmsKey, endSilence, silencesQuery } from '../../api/reliability';
import { useAction } from '../../app/mutate';
import { useNamespaceNames } from '../../app/namespace';
import { NamespaceSelect, ServiceInput } from '../../app/references';
import { owned, useMe } from '../../app/server';
import { useT } from '../../i18n';
import { duration } from '../../lib/time';
import { Button } from '../../ui/button';
import { FormDialog } from '../../ui/dialog';
import { Field } from '../../ui/field';
import { Card } from '../../ui/page';
import { Blank, Loaded } from '../../ui/states';
import { Table } from '../../ui/table';
import { Time } from '../../ui/time';
import { Refusal } from '../dns/write';
import { useRefresh } from '../services/slaparts';
import { useConditions } from './conditions';
import { useDraft } from './draft';
import type { Entry } from './entries';

const minutes = [30, 120, 480, 1440, 10_080, 43_200];

export function SilenceForm({ alarm, onClose }: { alarm?: Entry; onClose: () => void }) {
  const t = useT();
  const nameOf = useNamespaceNames();
  const titles = useConditions();
  const me = useMe();
  const { namespaceId = owned(me)[0] ?? '', groupName = '', name = '*' } = alarm?.subject ?? {};
  const { draft, edited, bind, line, choice } = useDraft({ condition: alarm?.condition ?? '', namespaceId, groupName, name, duration: '120m', comment: '' });
  const action = useAction({ run: () => addSilence(draft), done: t.common.saved, stale: [alarmsKey], then: onClose, fail: () => true });
  const all = { placeholder: t.common.all };
  return (
    <FormDialog
      open
      sticky={edited}
      onClose={onClose}
      title={t.alarms.addSilence}
      submit={t.common.save}
      busy={action.isPending}
      onSubmit={() => action.mutate()}
    >
      <div className="grid gap-3 sm:grid-cols-2">
        {choice('condition', t.alarms.condition, { '': t.common.all, ...titles })}
        {choice('duration', t.alarms.lasted, Object.fromEntries(minutes.map((n) => [`${n}m`, duration(n * 60)])))}
        {me.admin ? (
          <Field label={t.common.namespace}>
            {(props) => (
              <NamespaceSelect {...props} {...bind('namespaceId')}>
                <option value="">{t.common.all}</option>
              </NamespaceSelect>
            )}
          </Field>
        ) : (
          choice('namespaceId', t.common.namespace, Object.fromEntries(owned(me).map((ns) => [ns, nameOf(ns)])))
        )}
        {line('groupName', t.common.group, false, all)}
      </div>
      <Field label={t.common.name} hint={t.alarms.nameHint}>
        {(props) => <ServiceInput {...props} {...bind('name')} {...all} ns={draft.namespaceId} group={draft.groupName} />}
      </Field>
      {line('comment', t.alarms.comment, false, { autoFocus: true })}
      <Refusal error={action.error} />
    </FormDialog>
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
