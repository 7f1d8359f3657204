import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { applicationQuery } from '../../api/applications';
import { ApiError } from '../../api/errors';
import type { AuthPasswordClient } from '../../api/generated';
import { useT } from '../../i18n';
import { agentName } from '../../lib/agent';
import { Checkbox } from '../../ui/choice';
import { linkLook } from '../../ui/link';
import { Strip } from '../../ui/states';
import { Badge } from '../../ui/status';
import { Time } from '../../ui/time';

const firstShown = 5;

/** Lists the clients of a password. With states, it marks those that are running. */
export function ClientList({ clients, states }: { clients: AuthPasswordClient[]; states?: boolean }) {
  const words = useT().applications;
  const [expanded, setExpanded] = useState(false);
  const shown = expanded ? clients : clients.slice(0, firstShown);
  return (
    <ul className="flex flex-col gap-1.5 text-sm">
      {shown.map(({ address, client, lastUsed, running }) => (
        <li key={`${address} ${client}`} className="flex items-baseline gap-2">
          <span className="min-w-0 flex-1 wrap-anywhere">
            {address ? <span className="font-mono text-xs">{address}</span> : words.furtherClients} <bdi className="text-xs text-fg-2">{agentName(client)}</bdi>{' '}
            {states && running && <Badge level="ok">{words.running}</Badge>}
          </span>
          <span className="text-xs text-fg-2">
            <Time at={lastUsed} />
          </span>
        </li>
      ))}
      {shown.length < clients.length && (
        <li>
          <button type="button" className={linkLook} onClick={() => setExpanded(true)}>
            {words.showAll(clients.length)}
          </button>
        </li>
      )}
    </ul>
  );
}

export function UnreachableNodes({ nodes }: { nodes: string[] | undefined }) {
  const words = useT().applications;
  return nodes?.length ? <Strip>{words.unreachable(nodes.join(', '))}</Strip> : null;
}

/**
 * Supports an action that ends some passwords of an application. notice names their running clients. After fail has
 * seen the server reject the action because of them, notice also offers to force it.
 */
export function useClientGuard(name: string, passwords: ('current' | 'previous')[]) {
  const words = useT().applications;
  const [rejection, setRejection] = useState<ApiError>();
  const [force, setForce] = useState(false);
  const { data, refetch } = useQuery({
    queryKey: ['client guard', name], // not among accessKeys, which a deletion invalidates
    queryFn: applicationQuery(name).queryFn,
    refetchInterval: 10_000,
    gcTime: 0,
  });
  const clients = passwords.flatMap((password) => data?.[password]?.clients ?? []).filter((one) => one.running);
  const running = [...new Map(clients.map((one) => [`${one.address} ${one.client}`, one])).values()]; // a client may have used both passwords
  const fail = (error: unknown) => {
    if (!(error instanceof ApiError && error.key === 'password_in_use')) return false;
    setRejection(error);
    void refetch();
    return true;
  };
  const nodes = rejection?.params.nodes;
  const notice = (
    <>
      {running.length > 0 && (
        <div className="flex flex-col gap-2 rounded-lg bg-warn-soft p-3">
          <p className="font-medium">{words.wouldCutOff}</p>
          <ClientList clients={running} />
        </div>
      )}
      {!nodes && <UnreachableNodes nodes={data?.unreachable} />}
      {rejection && (
        <>
          <p role="alert" className="font-medium text-bad">
            {nodes ? words.mayBeInUse(String(nodes)) : rejection.params.undeployed ? words.undeployed : words.inUse}
          </p>
          <Checkbox label={words.force} checked={force} onChange={setForce} />
        </>
      )}
    </>
  );
  return { force, fail, notice };
}
