import { useQuery } from '@tanstack/react-query';
import { Signpost } from 'lucide-react';
import { dnsKeys, getNames } from '../../api/dns';
import { usePath } from '../../app/query';
import { useT } from '../../i18n';
import { Card } from '../../ui/page';
import { Blank, Loaded } from '../../ui/states';
import { Badge } from '../../ui/status';
import { Copyable, switchOn } from './state';
import { digCommand, isLoopback } from './values';

function Lines({ title, lines, note, stable }: { title: string; lines: string[]; note?: string | false; stable?: string | undefined }) {
  const t = useT();
  return (
    <Card title={title}>
      <ul className="flex flex-col gap-2">
        {lines.map((line) => (
          <li key={line} className="flex flex-wrap items-center gap-x-2">
            <Copyable text={line} />
            {line === stable && <Badge level="info">{t.dns.stable}</Badge>}
          </li>
        ))}
      </ul>
      {note && <p className="mt-2 text-xs text-fg-3 wrap-anywhere">{note}</p>}
    </Card>
  );
}

/** Lists the DNS names that resolve to the current service. */
export function NamesTab() {
  const t = useT();
  const { ns, group, name } = usePath();
  const query = useQuery({ queryKey: dnsKeys.names(ns, group, name), queryFn: () => getNames(ns, group, name) });
  return (
    <Loaded query={query} rows={3}>
      {({ names, aliases, ...state }) => {
        const first = names[0] ?? aliases[0];
        if (!state.enabled)
          return (
            <Card flush>
              <Blank icon={Signpost} title={t.dns.off} text={t.dns.offService}>
                <Copyable text={switchOn} />
              </Blank>
            </Card>
          );
        if (!first)
          return (
            <Card flush>
              <Blank icon={Signpost} title={t.dns.noNames} text={t.dns.noNamesText} />
            </Card>
          );
        const dig = digCommand(state, location.hostname, first);
        return (
          <div className="flex flex-col gap-4">
            {names.length > 0 && <Lines title={t.dns.names} lines={names} stable={names.at(-1)} note={names.length > 1 && t.dns.namesText} />}
            {aliases.length > 0 && <Lines title={t.dns.aliases} lines={aliases} />}
            <Lines title={t.dns.commands} lines={[dig, `${dig} SRV`]} note={isLoopback(state.bindAddress) && t.dns.loopback} />
          </div>
        );
      }}
    </Loaded>
  );
}
