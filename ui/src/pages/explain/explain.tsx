import { useQuery } from '@tanstack/react-query';
import { Link, useLocation } from '@tanstack/react-router';
import { useState, type ReactNode } from 'react';
import { clientQuery } from '../../api/fleet';
import type { ClientsClient, ClientsUse, ConsoleClientView, ListenersRow } from '../../api/generated';
import { rolloutsQuery } from '../../api/rollouts';
import { usePath } from '../../app/query';
import { useT } from '../../i18n';
import { Dialog } from '../../ui/dialog';
import { buttonLink, linkLook } from '../../ui/link';
import { Loaded } from '../../ui/states';
import { ConfigAnswer, ServiceAnswer } from './answers';
import { DenialAnswer, DenialLine, ObservedLine } from './denial';
import { addressOf, clientLabel, clientSearch, StateOf } from './parts';

/**
 * A button that opens a diagnosis. A healthy row has no button, but an open dialog stays when its row recovers.
 * A link in the dialog may lead to the same page, so the dialog closes when the URL changes.
 */
function Why({ about, healthy, children }: { about: string; healthy: boolean; children: ReactNode }) {
  const t = useT();
  const here = useLocation({ select: (at) => at.href });
  const [asked, setAsked] = useState<string>();
  if (asked && asked !== here) setAsked(undefined);
  return (
    <>
      {!healthy && (
        <button
          type="button"
          aria-label={`${t.why.why} ${about}`}
          aria-haspopup="dialog"
          onClick={() => setAsked(here)}
          className={`${linkLook} min-h-6 min-w-6 text-xs font-medium whitespace-nowrap`}
        >
          {t.why.why}
        </button>
      )}
      {asked && (
        <Dialog open size="medium" title={t.why.why} description={about} onClose={() => setAsked(undefined)}>
          {children}
        </Dialog>
      )}
    </>
  );
}

/** Shows a state with its diagnosis button. */
const Asked = ({ row, children }: { row: Parameters<typeof StateOf>[0]['row']; children: ReactNode }) => (
  <span className="flex flex-wrap items-center gap-x-2.5">
    <StateOf row={row} />
    {children}
  </span>
);

const joined = (...parts: string[]) => parts.filter(Boolean).join(' · ');

export function ListenerState({ row }: { row: ListenersRow }) {
  // A client that a rollout leaves out is up to date, but its owner may still expect the new content.
  const rollouts = useQuery(rolloutsQuery(row.namespaceId)).data?.rollouts;
  const leftOut = rollouts?.some((one) => one.groupName === row.groupName && one.dataId === row.dataId);
  return (
    <Asked row={row}>
      <Why about={joined(clientLabel(row), row.dataId)} healthy={row.state === 'current' && !leftOut}>
        <ConfigAnswer row={row} />
      </Why>
    </Asked>
  );
}

export function WhyInstance({ row, healthy }: { row: Omit<ClientsUse, 'state'>; healthy: boolean }) {
  return (
    <Why about={joined(row.serviceName, addressOf(row))} healthy={healthy}>
      <ServiceAnswer use={row} />
    </Why>
  );
}

/** Shows the state of an instance or subscription of the client at ip. */
export function UseState({ row, ip }: { row: ClientsUse; ip: string }) {
  return (
    <Asked row={row}>
      {row.ip ? (
        <WhyInstance row={row} healthy={row.state === 'ok'} />
      ) : (
        <Why about={joined(ip, row.serviceName)} healthy={row.state === 'ok'}>
          <ServiceAnswer use={row} caller={ip} />
        </Why>
      )}
    </Asked>
  );
}

const maxAnswers = 3;

function Answers({ client }: { client: ConsoleClientView }) {
  const t = useT();
  const { ns } = usePath();
  const { configs = [], instances = [], subscriptions = [], lookups = [] } = client.detail ?? {};
  const all = [
    ...configs
      .filter((row) => !row.optional)
      .map((row) => ({ row, key: `${row.namespaceId}/${row.groupName}/${row.dataId}`, name: row.dataId, answer: <ConfigAnswer row={row} /> })),
    ...[...subscriptions, ...lookups, ...instances].map((row) => ({
      row,
      key: `${row.namespaceId}@${row.groupName}@${row.serviceName}@${row.port}`,
      name: row.serviceName,
      answer: <ServiceAnswer use={row} {...(row.ip ? {} : { caller: client.ip })} />,
    })),
  ];
  const worst = all.filter(({ row }) => row.state === client.state && row.state !== 'ok');
  const others = all.filter(({ row }) => ![client.state, 'ok', 'current', 'reads'].includes(row.state));
  const wrong = [...worst, ...others];
  // A user who diagnoses a healthy client has probably changed a config and sees no effect, so show its current
  // configs.
  const shown = (wrong.length || client.denial ? wrong : all.filter(({ row }) => row.state === 'current')).slice(0, maxAnswers);
  return (
    <>
      {client.denial && <DenialAnswer denial={client.denial} />}
      {!wrong.length && !client.denial && <p className="text-sm">{t.why.sound}</p>}
      {shown.map(({ row, key, name, answer }) => (
        <section key={key} className="flex flex-col gap-3 border-t border-line pt-3">
          <h3 className="flex flex-wrap items-center justify-between gap-x-3 text-sm font-semibold wrap-anywhere">
            {name}
            <span className="font-normal">
              <StateOf row={row} />
            </span>
          </h3>
          {answer}
        </section>
      ))}
      <Link to="/ns/$ns/clients/$name" params={{ ns, name: client.ip }} search={clientSearch(client)} className={`${buttonLink()} self-start`}>
        {wrong.length > maxAnswers ? t.why.more(wrong.length - maxAnswers) : t.why.openClient}
      </Link>
    </>
  );
}

function ClientAnswers({ client }: { client: ClientsClient }) {
  const query = useQuery({ ...clientQuery(client), refetchInterval: 5000 });
  return (
    <Loaded query={query} rows={3}>
      {(full) => <Answers client={full} />}
    </Loaded>
  );
}

export function ClientState({ client }: { client: ClientsClient }) {
  if (client.sender && !client.denial) return <ObservedLine client={client} />; // nothing else is known about it
  return (
    <>
      <Asked row={client}>
        <Why about={clientLabel(client)} healthy={client.state === 'ok'}>
          <ClientAnswers client={client} />
        </Why>
      </Asked>
      {client.denial ? <DenialLine denial={client.denial} /> : <ObservedLine client={client} />}
    </>
  );
}
