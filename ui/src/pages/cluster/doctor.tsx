import { useQuery } from '@tanstack/react-query';
import { Link } from '@tanstack/react-router';
import { Bell, CircleCheck, Download, RefreshCw } from 'lucide-react';
import { bundleAddress, examine, type Finding } from '../../api/doctor';
import { useDownload } from '../../app/download';
import { mayGlobal, useMe } from '../../app/server';
import { useT } from '../../i18n';
import { settings } from '../../lib/settings';
import { useStore } from '../../lib/store';
import { Advice } from '../../ui/advice';
import { Button } from '../../ui/button';
import { linkLook } from '../../ui/link';
import { Card, PageHead } from '../../ui/page';
import { Blank, Failure, Loaded, Strip } from '../../ui/states';
import { Badge, State } from '../../ui/status';
import { Time } from '../../ui/time';
import { checks } from './doctor.zh';

const levels = { error: 'bad', warning: 'warn', note: 'info' } as const;

function FindingCard({ finding }: { finding: Finding }) {
  const t = useT();
  const translated = useStore(settings).language === 'zh' ? checks[finding.check] : undefined;
  const [text = finding.text, cure = finding.cure] = translated?.map((one) => one.replace(/\{(\w+)\}/g, (_, name: string) => finding.params[name] ?? '')) ?? [];
  return (
    <Card
      title={
        <span className="flex flex-wrap items-center gap-x-3">
          <State level={levels[finding.severity]}>{t.doctor.severities[finding.severity]}</State>
          {finding.node && <span className="font-mono text-xs wrap-anywhere">{finding.node}</span>}
        </span>
      }
      actions={
        <Badge>
          <code className="font-mono">{finding.check}</code>
        </Badge>
      }
    >
      <p className="text-sm wrap-anywhere">{text}</p>
      <p className="mt-1.5 text-sm wrap-anywhere text-fg-2">
        <span className="mr-2 font-medium text-fg">{t.doctor.cure}</span> <Advice text={cure} />
      </p>
    </Card>
  );
}

/** Shows the doctor's findings and suggested fixes. */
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
              {!data.findings.length && (
                <Card>
                  <Blank icon={CircleCheck} title={t.doctor.sound} />
                </Card>
              )}
              {data.findings.some((one) => one.alarm) && (
                <Strip icon={Bell} tone={data.findings.some((one) => one.alarm && one.severity === 'error') ? 'bad' : 'warn'}>
                  {t.doctor.alarmsFiring}{' '}
                  <Link to="/alarms" className={`${linkLook} underline`}>
                    {t.doctor.viewAlarms}
                  </Link>
                </Strip>
              )}
              {data.findings
                .filter((one) => !one.alarm)
                .map((one) => (
                  <FindingCard key={`${one.node} ${one.text}`} finding={one} />
                ))}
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
