import type { ApiError } from '../../api/errors';
import { useT } from '../../i18n';
import { agentName } from '../../lib/agent';
import { Confirm } from '../../ui/confirm';
import { Badge } from '../../ui/status';
import { Time } from '../../ui/time';

/** An account whose next request a change would deny. */
interface CutOff {
  name: string;
  kind: 'application' | 'token' | 'user';
  /** The lost permissions that it uses. It is empty if the account loses its login. */
  lacks: string[];
  /** The account loses permissions, and what it uses is not fully known. */
  uncertain?: boolean;
  lastUsed: number;
  address?: string;
  client?: string;
}

function CutOffRow({ account: { name, kind, lacks, uncertain, lastUsed, address, client } }: { account: CutOff }) {
  const words = useT().applications;
  return (
    <li>
      <span className="font-medium">{name}</span> <Badge>{words.guard.kinds[kind]}</Badge>
      {lacks.map((permission) => (
        <span key={permission} className="block font-mono text-xs">
          {permission}
        </span>
      ))}
      {uncertain && <span className="block text-xs">{words.guard.uncertain}</span>}
      <span className="block text-xs text-fg-2">
        {words.lastUsed} <Time at={lastUsed} /> {address && <span className="font-mono">{address}</span>} {client && <bdi>{agentName(client)}</bdi>}
      </span>
    </li>
  );
}

/** Names the clients, namespaces and nodes because of which the server has refused a change of access. */
export function CutOffs({ refusal: { params } }: { refusal: ApiError }) {
  const words = useT().applications;
  const accounts = JSON.parse(String(params.clients ?? '[]')) as CutOff[];
  const more = Number(params.more);
  return (
    <div role="alert" className="space-y-2">
      {accounts.length > 0 && (
        <div className="space-y-2 rounded-lg bg-warn-soft p-3">
          <p className="font-medium">{words.guard.clients}</p>
          <ul className="space-y-2">
            {accounts.map((account) => (
              <CutOffRow key={account.name} account={account} />
            ))}
            {more > 0 && <li className="text-xs text-fg-2">{words.more(more)}</li>}
          </ul>
        </div>
      )}
      {Boolean(params.namespaces) && <p className="font-medium text-bad">{words.guard.lastApprover(String(params.namespaces))}</p>}
      {Boolean(params.nodes) && <p className="font-medium text-bad">{words.guard.nodes(String(params.nodes))}</p>}
    </div>
  );
}

export function CutOffDialog({ refusal, onAnswer }: { refusal: ApiError; onAnswer: (force: boolean) => void }) {
  const words = useT().applications.guard;
  return (
    <Confirm open onClose={() => onAnswer(false)} title={words.title} submit={words.force} onConfirm={() => onAnswer(true)}>
      <CutOffs refusal={refusal} />
    </Confirm>
  );
}
