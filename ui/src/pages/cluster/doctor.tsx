import { useQuery } from '@tanstack/react-query';
import { CircleCheck, Download, RefreshCw } from 'lucide-react';
import { useState } from 'react';
import { bundleAddress, examine } from '../../api/doctor';
import type { DoctorFinding } from '../../api/generated';
import { alarmsKey, listAlarms } from '../../api/reliability';
import { useDownload } from '../../app/download';
import { mayGlobal, useMe } from '../../app/server';
import { useT } from '../../i18n';
import { settings } from '../../lib/settings';
import { useStore } from '../../lib/store';
import { Button } from '../../ui/button';
import { linkLook } from '../../ui/link';
import { Card, PageHead } from '../../ui/page';
import { Blank, Failure, Loaded } from '../../ui/states';
import { Time } from '../../ui/time';
import type { Entry } from '../alarms/entries';
import { AlarmList } from '../alarms/list';
import { severityStyles } from '../alarms/severity';
import { checks } from './doctor.zh';

/** Converts findings into alarms. Nodes with the same finding share one alarm. */
function entriesOf(findings: DoctorFinding[], language: string): Entry[] {
  const merged = new Map<string, Entry>();
  for (const { check, severity, node, text, cure, params } of findings) {
    const translated = language === 'zh' ? checks[check] : undefined;
    const [title = text, advice = cure] = translated?.map((one) => one.replace(/\{(\w+)\}/g, (_, name: string) => params[name] ?? '')) ?? [];
    const id = [severity, text, cure].join('\n');
    const summary = [merged.get(id)?.summary ?? check, node].filter(Boolean).join(' · ');
    merged.set(id, { id, check, condition: check, severity, subject: { kind: 'node', name: '' }, title, summary, advice });
  }
  return [...merged.values()];
}

function Report({ findings, at }: { findings: DoctorFinding[]; at: number }) {
  const t = useT();
  const { language } = useStore(settings);
  const [showAll, setShowAll] = useState(false);
  // The alarm list knows the subject and the possible cause, so its rows replace the findings that repeat them.
  const repeated = findings.filter((one) => one.alarm && !one.node);
  const { data } = useQuery({
    queryKey: [...alarmsKey, 'doctor', language, at],
    queryFn: () => listAlarms({ language, pageNo: 1, pageSize: 100 }),
    enabled: repeated.length > 0,
  });
  const firing = (data?.pageItems ?? []).filter((alarm) => repeated.some((one) => one.alarm === alarm.condition));
  const own = findings.filter((one) => !one.optional && !firing.some((alarm) => alarm.condition === one.alarm));
  const urgent = Object.keys(severityStyles).flatMap((severity) => [...entriesOf(own, language), ...firing].filter((one) => one.severity === severity));
  const optional = entriesOf(
    findings.filter((one) => one.optional),
    language,
  );
  return (
    <>
      {!urgent.length && (
        <Card>
          <Blank icon={CircleCheck} title={t.doctor.sound} />
        </Card>
      )}
      <AlarmList entries={urgent} />
      {optional.length > 0 && (
        <button type="button" aria-expanded={showAll} onClick={() => setShowAll(!showAll)} className={`${linkLook} min-h-6 self-start text-sm`}>
          {t.doctor.optional(optional.length)}
        </button>
      )}
      {showAll && <AlarmList entries={optional} label={t.doctor.optional(optional.length)} />}
    </>
  );
}

/** Runs the doctor, and shows what needs action. */
export function DoctorPage() {
  const t = useT();
  const me = useMe();
  const download = useDownload();
  const { language } = useStore(settings);
  const query = useQuery({ queryKey: ['doctor', language], queryFn: () => examine(language), refetchOnWindowFocus: false, gcTime: 0 });
  const again = () => void query.refetch();
  return (
    <>
      <PageHead
        title={t.doctor.title}
        text={t.doctor.text}
        actions={
          <>
            {mayGlobal(me, 'audit', 'r') && (
              <Button icon={Download} busy={download.isPending} onClick={() => download.mutate(bundleAddress)}>
                {t.doctor.bundle}
              </Button>
            )}
            <Button icon={RefreshCw} busy={query.isFetching} onClick={again}>
              {t.doctor.again}
            </Button>
          </>
        }
      />
      <Loaded query={query}>
        {(data) =>
          query.isError ? ( // do not show a stale "no findings" for a server that has stopped responding
            <Failure error={query.error} onRetry={again} />
          ) : (
            <div className="flex flex-col gap-3">
              <Report findings={data.findings} at={data.at} />
              <p className="text-xs wrap-anywhere text-fg-3">
                {t.doctor.examined(data.examined.join(', '))} · <Time at={data.at} />
                {data.skipped.length > 0 && <span className="block">{t.doctor.skipped(data.skipped.join(', '))}</span>}
              </p>
            </div>
          )
        }
      </Loaded>
    </>
  );
}
