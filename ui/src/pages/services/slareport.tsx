import { useQuery } from '@tanstack/react-query';
import { Pencil } from 'lucide-react';
import { useState, type ReactNode } from 'react';
import { getReport, resetObjective, saveObjective, slaKey, type Objective, type Report, type Timing } from '../../api/reliability';
import { useAction } from '../../app/mutate';
import { useT } from '../../i18n';
import { absolute, duration, number } from '../../lib/time';
import { Button } from '../../ui/button';
import { Checkbox } from '../../ui/choice';
import { FormDialog } from '../../ui/dialog';
import { Field, Input } from '../../ui/field';
import { Card, Facts } from '../../ui/page';
import { Loaded, Strip } from '../../ui/states';
import { Badge, State } from '../../ui/status';
import { Table } from '../../ui/table';
import { useServiceRef } from './catalogparts';
import { Partial } from '../configs/listenerstab';
import { Refusal } from '../dns/write';
import { levelOf, stateWord } from './health';
import { Budget, dayLooks, Days, percent, StateName, Tile, useRefresh } from './slaparts';

function ObjectiveForm({ objective, onClose }: { objective: Objective; onClose: () => void }) {
  const t = useT();
  const ref = useServiceRef();
  const [draft, setDraft] = useState({ target: String(objective.target), days: String(objective.days), minShare: String(objective.minShare) });
  const [atMinShare, setAtMinShare] = useState(Boolean(objective.atMinShare));
  const action = useAction({
    run: (reset: boolean) => (reset ? resetObjective(ref) : saveObjective({ ...ref, ...draft, atMinShare })),
    done: t.common.saved,
    stale: [slaKey, ['services']],
    then: onClose,
    fail: () => true,
  });
  const budget = Math.round((1 - Number(draft.target) / 100) * Number(draft.days) * 86_400);
  const field = (name: keyof typeof draft, hint?: string | false) => (
    <Field label={t.sla.fields[name]} hint={hint}>
      {(props) => (
        <Input
          {...props}
          autoFocus={name === 'target'}
          inputMode="decimal"
          value={draft[name]}
          onChange={(event) => setDraft({ ...draft, [name]: event.target.value })}
        />
      )}
    </Field>
  );
  return (
    <FormDialog open onClose={onClose} title={t.sla.setObjective} submit={t.common.save} busy={action.isPending} onSubmit={() => action.mutate(false)}>
      {field('target', budget > 0 && t.sla.allows(duration(budget)))}
      {field('days')}
      {field('minShare', t.sla.minShareHint)}
      <Checkbox checked={atMinShare} onChange={setAtMinShare} label={t.teams.atMinShare} />
      {objective.saved && (
        <div>
          <Button writes onClick={() => action.mutate(true)}>
            {t.sla.reset}
          </Button>
        </div>
      )}
      <Refusal error={action.error} />
    </FormDialog>
  );
}

function Figures({ report }: { report: Report }) {
  const t = useT();
  const { objective, outages, downSeconds, health } = report;
  const delay = (ms: number) => (ms < 2000 ? `${number(ms, ms < 10 ? 1 : 0)} ms` : duration(Math.round(ms / 1000)));
  const timing = (title: string, what: string, of?: Timing) => (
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
  const [editing, setEditing] = useState(false);
  return (
    <Card
      title={t.sla.title}
      actions={
        query.data && (
          <Button writes icon={Pencil} why={why} onClick={() => setEditing(true)}>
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
            {editing && <ObjectiveForm objective={report.objective} onClose={() => setEditing(false)} />}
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
