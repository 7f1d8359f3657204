import { useQuery } from '@tanstack/react-query';
import { Pencil } from 'lucide-react';
import { useState, type ReactNode } from 'react';
import type { SlaObjective, SlaReport as Report, SlaTiming } from '../../api/generated';
import { getReport, resetObjective, saveObjective, slaKey } from '../../api/reliability';
import { useAction } from '../../app/mutate';
import { SaveDialog } from '../../form/dialog';
import { CheckField, TextField } from '../../form/fields';
import { editing, useForm } from '../../form/form';
import { integerFrom, numberFrom } from '../../form/rules';
import { useT } from '../../i18n';
import { absolute, duration, number } from '../../lib/time';
import { Button } from '../../ui/button';
import { Card, Facts } from '../../ui/page';
import { Loaded, Strip } from '../../ui/states';
import { Badge, State } from '../../ui/status';
import { Table } from '../../ui/table';
import { useServiceRef } from './catalogparts';
import { Partial } from '../configs/listenerstab';
import { levelOf, stateWord } from './health';
import { Budget, dayLooks, Days, percent, StateName, Tile, useRefresh } from './slaparts';

const valuesOf = ({ target, days, minShare, atMinShare = false }: SlaObjective) => ({
  target: String(target),
  days: String(days),
  minShare: String(minShare),
  atMinShare,
});

const withoutPercentSign = (text: string) => text.replace(/\s*[%％]$/, '');

const rules = ({ target, days, minShare }: ReturnType<typeof valuesOf>) => ({
  target: numberFrom(withoutPercentSign(target), 50, 99.999),
  days: integerFrom(days, 1, 90),
  minShare: numberFrom(withoutPercentSign(minShare), 0, 100),
});

function ObjectiveForm({ objective, onClose }: { objective: SlaObjective; onClose: () => void }) {
  const t = useT();
  const ref = useServiceRef();
  const outcome = { done: t.common.saved, stale: [slaKey, ['services']], then: onClose };
  const numberOf = (text?: string) => text && Number(withoutPercentSign(text));
  const form = useForm({
    ...outcome,
    initial: valuesOf(objective),
    edit: editing('objective', async () => (await getReport(ref)).objective, valuesOf),
    rules,
    // atMinShare is always sent, because a new minShare would otherwise clear it.
    save: ({ values: { atMinShare }, changed: { target, days, minShare }, stored }) =>
      saveObjective({ ...ref, target: numberOf(target), days: numberOf(days), minShare: numberOf(minShare), atMinShare, revision: stored?.revision }),
  });
  const reset = useAction({
    ...outcome,
    run: () => resetObjective(ref),
    fail: (error) => {
      form.showError(error);
      return true;
    },
  });
  const problems = rules(form.values);
  const budget = Math.round((1 - Number(withoutPercentSign(form.values.target)) / 100) * Number(form.values.days) * 86_400);
  const allows = !problems.target && !problems.days && t.sla.allows(duration(budget));
  return (
    <SaveDialog form={form} onClose={onClose} title={t.sla.setObjective} submit={t.common.save}>
      <TextField form={form} name="target" label={t.sla.fields.target} hint={allows} inputMode="decimal" autoFocus />
      <TextField form={form} name="days" label={t.sla.fields.days} inputMode="numeric" />
      <TextField form={form} name="minShare" label={t.sla.fields.minShare} hint={t.sla.minShareHint} inputMode="decimal" />
      <CheckField form={form} name="atMinShare" label={t.teams.atMinShare} />
      {objective.saved && (
        <div>
          <Button writes busy={reset.isPending} onClick={() => reset.mutate()}>
            {t.sla.reset}
          </Button>
        </div>
      )}
    </SaveDialog>
  );
}

function Figures({ report }: { report: Report }) {
  const t = useT();
  const { objective, outages, downSeconds, health } = report;
  const delay = (ms: number) => (ms < 2000 ? `${number(ms, ms < 10 ? 1 : 0)} ms` : duration(Math.round(ms / 1000)));
  const timing = (title: string, what: string, of?: SlaTiming) => (
    <Tile title={title} note={of ? `${what} ${t.sla.longest(delay(of.maxMillis), number(of.count))}` : what}>
      {of ? delay(of.meanMillis) : '–'}
    </Tile>
  );
  return (
    <dl className="grid grid-cols-2 gap-3 lg:grid-cols-4">
      <Tile title={t.common.state} note={t.sla.serving(health.serving, health.expected)}>
        <State level={levelOf(health)}>{stateWord(t, health.level, report.state)}</State>
      </Tile>
      <Tile title={t.sla.availability} note={t.sla.aim(percent(objective.target), objective.days)}>
        {percent(report.availability)}
      </Tile>
      <Tile title={t.sla.budget} note={t.sla.used(duration(downSeconds), duration(Math.round(report.budgetSeconds)))}>
        <Budget left={report.budgetLeft} />
      </Tile>
      <Tile title={t.sla.burn} note={t.sla.burnNote}>
        {number(report.burnRate, 1)}×
      </Tile>
      <Tile title={t.sla.outages} note={t.sla.outagesNote(outages ? duration(downSeconds / outages) : '–', number(report.drops))}>
        {number(outages)}
      </Tile>
      {timing(t.sla.detect, t.sla.detectNote, report.timeToDetect)}
      {timing(t.sla.notify, t.sla.notifyNote, report.timeToNotify)}
      <Tile title={t.services.subscribers} note={t.sla.subscribersNote}>
        {number(report.subscribers)}
      </Tile>
    </dl>
  );
}

function History({ report }: { report: Report }) {
  const t = useT();
  return (
    <Card title={t.sla.lastDays(report.daily.length)}>
      <Days of={report} className="h-14 lg:gap-0.5" />
      <div className="mt-1 flex justify-between text-xs text-fg-3 tabular-nums">
        <span>{report.daily[0]?.date}</span>
        <span>{report.daily.at(-1)?.date} UTC</span>
      </div>
      <div className="mt-2 flex flex-wrap gap-x-4 gap-y-1 text-xs text-fg-2">
        {(Object.keys(dayLooks) as (keyof typeof dayLooks)[]).map((look) => (
          <span key={look} className="flex h-4 items-center gap-1.5">
            <span className={`w-1.5 rounded-[1px] ${dayLooks[look]}`} />
            {t.sla.legend[look]}
          </span>
        ))}
      </div>
    </Card>
  );
}

function Lists({ report: { instances, recentOutages } }: { report: Report }) {
  const t = useT();
  const none = <p className="gutter pb-4 text-sm text-fg-3">{t.common.none}</p>;
  return (
    <div className="grid items-start gap-4 xl:grid-cols-[3fr_2fr]">
      <Card flush title={t.sla.instances}>
        {!instances.length ? (
          none
        ) : (
          <Table
            label={t.sla.instances}
            rows={instances}
            rowKey={(row) => `${row.ip}:${row.port}`}
            columns={[
              {
                key: 'address',
                title: t.instances.address,
                cell: (row) => (
                  <span className="font-mono text-xs wrap-anywhere">
                    {row.ip}:{row.port}
                  </span>
                ),
              },
              { key: 'state', title: t.common.state, width: '6rem', narrow: '4.5rem', cell: (row) => <StateName state={row.state} /> },
              { key: 'availability', title: t.sla.availability, width: '6.5rem', narrow: '5.5rem', align: 'end', cell: (row) => percent(row.availability) },
              { key: 'down', title: t.sla.downtime, width: '8rem', wide: true, align: 'end', cell: (row) => duration(row.downSeconds) },
              { key: 'drops', title: t.sla.drops, width: '5rem', narrow: '3.75rem', align: 'end', cell: (row) => number(row.drops) },
            ]}
          />
        )}
      </Card>
      <Card flush title={t.sla.recent}>
        {!recentOutages.length ? (
          none
        ) : (
          <Table
            label={t.sla.recent}
            rows={recentOutages}
            rowKey={(row) => String(row.start)}
            columns={[
              {
                key: 'start',
                title: t.alarms.since,
                cell: (row) => (
                  <>
                    {absolute(row.start)} {row.ongoing && <Badge level="bad">{t.sla.ongoing}</Badge>}
                  </>
                ),
              },
              { key: 'down', title: t.sla.downtime, width: '8rem', narrow: '6.5rem', align: 'end', cell: (row) => duration(row.downSeconds) },
            ]}
          />
        )}
      </Card>
    </div>
  );
}

function useReport() {
  const ref = useServiceRef();
  return useQuery({ queryKey: [...slaKey, 'report', ref], queryFn: () => getReport(ref), refetchInterval: useRefresh() });
}

/** Shows whether the current service meets its objective. more links to the full report. */
export function SlaBrief({ why, more }: { why: string | false; more: ReactNode }) {
  const t = useT();
  const query = useReport();
  const [isOpen, setOpen] = useState(false);
  return (
    <Card
      title={t.sla.title}
      actions={
        query.data && (
          <Button writes icon={Pencil} why={why} onClick={() => setOpen(true)}>
            {t.sla.setObjective}
          </Button>
        )
      }
    >
      <Loaded query={query} rows={3}>
        {(report) => (
          <>
            <Facts
              items={[
                [
                  t.sla.availability,
                  <>
                    {percent(report.availability)}{' '}
                    <span className="block text-xs text-fg-3">{t.sla.aim(percent(report.objective.target), report.objective.days)}</span>
                  </>,
                ],
                report.observedSeconds > 0 && [t.sla.budget, <Budget key="b" left={report.budgetLeft} />],
              ]}
            />
            <div className="mt-2 flex items-end gap-4">
              <Days of={{ ...report, daily: report.daily.slice(-30) }} className="h-6 flex-1" />
              {more}
            </div>
            {isOpen && <ObjectiveForm objective={report.objective} onClose={() => setOpen(false)} />}
          </>
        )}
      </Loaded>
    </Card>
  );
}

/** The availability report of the current service. */
export function SlaReport() {
  const t = useT();
  return (
    <Loaded query={useReport()}>
      {(report) => (
        <div className="flex flex-col gap-4">
          <Partial nodes={report.answered} />
          {report.state === 'unknown' && <Strip tone="info">{report.observedSeconds ? t.sla.settling : t.sla.noneText}</Strip>}
          <Figures report={report} />
          <History report={report} />
          <Lists report={report} />
        </div>
      )}
    </Loaded>
  );
}
