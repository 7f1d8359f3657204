import type { ReactNode } from 'react';
import type { RolloutTraffic } from '../../api/generated';
import { usePath } from '../../app/query';
import { may, useMe, useServer } from '../../app/server';
import { useT } from '../../i18n';
import { number } from '../../lib/time';
import { Card } from '../../ui/page';
import { Badge } from '../../ui/status';
import { ServiceRules } from '../rules/rules';
import { PlansTab } from './plans';
import { useTraffic } from './parts';
import { Versions } from './versions';

const shown = 20;
const levels = { ignored: 'warn', optional: 'info', unknown: 'unknown' } as const;

function Weights({ members }: { members: NonNullable<RolloutTraffic['instances']> }) {
  const t = useT();
  const first = [...members].sort((a, b) => Number(b.chosen) - Number(a.chosen)).slice(0, shown);
  return (
    <Card title={t.serviceRollouts.weights}>
      <table className="w-full text-right text-sm tabular-nums [&_:is(td,th)]:py-1 [&_th]:font-normal">
        <thead className="text-xs text-fg-3">
          <tr>
            {t.serviceRollouts.columns.map((name, i) => (
              <th key={name} scope="col" className={i ? 'pl-2' : 'text-left'}>
                {name}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {first.map((one, i) => (
            <tr key={i}>
              <th scope="row" className="text-left">
                <span className="font-mono text-xs wrap-anywhere">
                  {one.ip}:{one.port}
                </span>{' '}
                {one.chosen && <Badge level="info">{t.serviceRollouts.chosen}</Badge>}
              </th>
              <td>{number(one.weight, 2)}</td>
              <td>{number(one.effectiveWeight, 2)}</td>
              <td className="whitespace-nowrap">{number(one.share, 1)}%</td>
            </tr>
          ))}
        </tbody>
      </table>
      {members.length > shown && <p className="mt-1 text-xs text-fg-3">{t.plans.more(members.length - shown)}</p>}
    </Card>
  );
}

function Callers({ callers }: { callers: NonNullable<RolloutTraffic['callers']> }) {
  const t = useT();
  return (
    <Card title={t.serviceRollouts.callers}>
      <div className="flex flex-col gap-2 text-sm">
        {callers.groups.length === 0 && <p>{t.serviceRollouts.noCallers}</p>}
        {callers.groups.map((one, i) => (
          <p key={i} className="flex flex-wrap items-center gap-x-2">
            <span className="wrap-anywhere">{one.app || t.serviceRollouts.unnamed}</span>
            <Badge level={levels[one.weights]}>{t.serviceRollouts.obeys[one.weights]}</Badge>
            <span className="font-mono text-xs text-fg-3 wrap-anywhere">
              {one.addresses.slice(0, 3).join(', ')}
              {one.count > 3 && ` ${t.plans.more(one.count - 3)}`}
            </span>
          </p>
        ))}
        {callers.silentNodes && <p className="text-warn">{t.plans.silent}</p>}
        <p className="text-xs text-fg-2 wrap-anywhere">{t.serviceRollouts.callersText}</p>
      </div>
    </Card>
  );
}

const Section = ({ title, children }: { title: string; children: ReactNode }) => (
  <section className="min-w-0">
    <h2 className="mt-2 mb-3 font-semibold">{title}</h2>
    {children}
  </section>
);

/** The rollout, plans and rules of the current service. why is the reason that the user cannot change them, or false. */
export function TrafficTab({ why }: { why: string | false }) {
  const t = useT();
  const { ns } = usePath();
  const me = useMe();
  const hasRules = useServer().modules.config && may(me, ns, 'config', 'r');
  const traffic = useTraffic().data;
  return (
    <div className="flex flex-col gap-4">
      <Versions why={why} plans={false} />
      <div className="grid items-start gap-4 empty:hidden lg:grid-cols-2">
        {traffic?.instances && <Weights members={traffic.instances} />}
        {traffic?.callers && <Callers callers={traffic.callers} />}
      </div>
      <Section title={t.plans.title}>
        <PlansTab why={why} />
      </Section>
      {hasRules && (
        <Section title={t.rules.title}>
          <ServiceRules />
        </Section>
      )}
    </div>
  );
}
