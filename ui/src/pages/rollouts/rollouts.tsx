import { Link } from '@tanstack/react-router';
import { Split } from 'lucide-react';
import { usePath } from '../../app/query';
import { may, useMe } from '../../app/server';
import { useT } from '../../i18n';
import { buttonLink } from '../../ui/link';
import { Card, PageHead } from '../../ui/page';
import { Blank, Failure, UnlessDenied } from '../../ui/states';
import { ConfigRollouts } from '../configs/rollouts';
import { keyOf, rests, Rollout, ServiceRollouts, useServiceRollouts } from './running';

export function RolloutsPage() {
  const t = useT();
  const me = useMe();
  const { ns } = usePath();
  const query = useServiceRollouts(ns);
  const resting = query.data?.pageItems.filter(rests) ?? [];
  const more = query.data ? query.data.totalCount - query.data.pageItems.length : 0;
  return (
    <>
      <PageHead title={t.serviceRollouts.title} text={t.serviceRollouts.text} />
      <div className="flex flex-col gap-4">
        <Card flush title={t.serviceRollouts.running}>
          <ul className="peer divide-y divide-line empty:hidden">
            <ServiceRollouts ns={ns} />
            <ConfigRollouts ns={ns} />
          </ul>
          {query.error ? (
            <Failure error={query.error} onRetry={() => void query.refetch()} />
          ) : (
            !query.isLoading && (
              <div className="hidden peer-empty:block">
                <UnlessDenied kind={may(me, ns, 'naming', 'r') ? 'naming' : 'config'}>
                  <Blank icon={Split} title={t.serviceRollouts.none} text={t.serviceRollouts.noneText}>
                    <Link to="/ns/$ns/services" params={{ ns }} className={buttonLink()}>
                      {t.serviceRollouts.toServices}
                    </Link>
                    <Link to="/ns/$ns/configs" params={{ ns }} className={buttonLink()}>
                      {t.serviceRollouts.toConfigs}
                    </Link>
                  </Blank>
                </UnlessDenied>
              </div>
            )
          )}
        </Card>
        {resting.length > 0 && (
          <Card flush title={t.serviceRollouts.resting}>
            <ul className="divide-y divide-line">
              {resting.map((one) => (
                <Rollout key={keyOf(one)} traffic={one} ns={ns} />
              ))}
            </ul>
          </Card>
        )}
        {more > 0 && <p className="text-sm text-fg-3">{t.plans.more(more)}</p>}
      </div>
    </>
  );
}
