import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { getSamples } from '../../api/session';
import { createToken, tokensQuery, type Permission, type Token } from '../../api/tokens';
import { useAction } from '../../app/mutate';
import { useNamespace, useNamespaces } from '../../app/namespace';
import { useMe, useServer } from '../../app/server';
import { useT } from '../../i18n';
import { Button } from '../../ui/button';
import { Checkbox } from '../../ui/choice';
import { CopyButton } from '../../ui/copybutton';
import { Dialog, FormDialog } from '../../ui/dialog';
import { Area, Field } from '../../ui/field';
import { Snippet } from '../../ui/snippet';
import { useDraft } from '../alarms/draft';
import { Refusal } from '../dns/write';
import { NeverMatches } from './warning';

const day = 86_400; // seconds, as are all lifetimes in this file
const usualLifetimes = [7, 30, 90, 365, 1095].map((days) => days * day);
const builtInLimit = 3650 * day;

// The permission for each service access option, without the namespace and group.
const onServices: Record<string, string> = { lookUp: 'discovery/*=r', register: 'discovery/*=rw', manage: 'naming/*=rw' };

const isPermission = (line: string) => /.=(r|w|rw)$/.test(line);

function permissionOf(line: string): Permission {
  const at = line.lastIndexOf('=');
  return { resource: line.slice(0, at), action: line.slice(at + 1) };
}

// The example request for each kind of resource, without the namespace ID.
const examples = {
  configs: 'v3/admin/cs/config/list?namespaceId=',
  services: 'v1/ns/instance/list?serviceName=orders&namespaceId=',
  mcp: 'v3/admin/ai/mcp/list?namespaceId=',
};

type Kind = keyof typeof examples;

/** Shows a request that uses the token. */
function Example({ secret, ns, kind }: { secret: string; ns: string; kind: Kind }) {
  const words = useT().tokens;
  const subject = { namespaceId: ns, groupName: 'DEFAULT_GROUP', dataId: 'application.yaml' };
  const samples = useQuery({ queryKey: ['samples', subject], queryFn: () => getSamples(subject), staleTime: 60_000 }).data;
  // The server knows the port and the context path of its API. They can differ from the console's.
  const server = /'(https?:[^'\s]+?)\/v1\/cs\/configs/.exec(samples?.find((one) => one.language === 'bash')?.code ?? '')?.[1];
  if (!server) return null;
  const path = examples[kind] + encodeURIComponent(ns);
  const code = [
    `export PHAROS_SERVER='${server}'`,
    `export PHAROS_PASSWORD='${secret}'`,
    `curl -H "Authorization: Bearer $PHAROS_PASSWORD" \\\n  "$PHAROS_SERVER/${path}"`,
    'pharos whoami',
  ].join('\n');
  return <Snippet title={words.example} code={code} copyLabel={words.copyExample} />;
}

interface SecretProps {
  token: Token & { secret: string };
  ns: string;
  kind: Kind;
  onClose: () => void;
}

function Secret({ token: { name, secret, warnings }, ns, kind, onClose }: SecretProps) {
  const t = useT();
  return (
    <Dialog
      open
      sticky
      size="medium"
      onClose={onClose}
      title={t.tokens.made(name)}
      description={t.tokens.once}
      footer={
        <>
          <CopyButton wide text={secret} />
          <Button look="primary" onClick={onClose}>
            {t.common.close}
          </Button>
        </>
      }
    >
      <code className="block rounded-lg bg-sunken p-3 font-mono text-sm wrap-anywhere select-all">{secret}</code>
      <p className="text-sm text-fg-2">{t.tokens.use}</p>
      <Example secret={secret} ns={ns} kind={kind} />
      {warnings?.map((warning) => (
        <NeverMatches key={warning} warning={warning} />
      ))}
    </Dialog>
  );
}

/** Creates a token and shows its secret once. */
export function TokenForm({ onClose }: { onClose: () => void }) {
  const t = useT();
  const words = t.tokens;
  const me = useMe();
  const here = useNamespace();
  const namespaces = Object.fromEntries((useNamespaces().data ?? []).map((one) => [one.namespace || 'public', one.namespaceShowName]));
  const { limits, modules } = useServer();
  const limit = Math.floor((limits.maxTokenLifetime ?? builtInLimit * 1000) / 1000);
  const limited = limit < builtInLimit;
  const lifetimes = limited ? [...usualLifetimes.filter((one) => one < limit), limit] : usualLifetimes;
  const lifetimeText = (seconds: number) =>
    seconds % day === 0 ? words.days(seconds / day) : seconds % 3600 === 0 ? words.hours(seconds / 3600) : words.seconds(seconds);
  const { draft, edited, line, choice } = useDraft({ name: '', lifetime: String(Math.min(90 * day, limit)), ns: here, configs: 'r', services: '', mcp: '' });
  const [admin, setAdmin] = useState(false);
  const [further, setFurther] = useState('');
  const name = draft.name.trim();
  const chosen = [draft.configs && `config/*=${draft.configs}`, onServices[draft.services], draft.mcp && `ai/*=${draft.mcp}`]
    .filter(Boolean)
    .map((right) => `${draft.ns}:*:${right}`);
  const lines = admin
    ? []
    : [
        ...chosen,
        ...further
          .split('\n')
          .map((one) => one.trim())
          .filter(Boolean),
      ];
  const odd = lines.find((one) => !isPermission(one));
  const action = useAction({ run: () => createToken(name, draft.lifetime, admin, lines.map(permissionOf)), stale: [tokensQuery.queryKey], fail: () => true });
  const granted = (['configs', 'services', 'mcp'] as const).find((kind) => admin || draft[kind]) ?? 'configs';
  if (action.data) return <Secret token={action.data} ns={draft.ns} kind={modules.config ? granted : 'services'} onClose={onClose} />;
  const why = (!name && words.nameMissing) || (!admin && !lines.length && words.scopeMissing) || (odd && words.badLine(odd));
  return (
    <FormDialog
      open
      sticky={edited}
      onClose={onClose}
      title={words.create}
      submit={t.common.create}
      why={why}
      busy={action.isPending}
      onSubmit={() => action.mutate()}
    >
      <div className="grid items-start gap-3 sm:grid-cols-2">
        {line('name', t.common.name, words.nameHint, { autoFocus: true, maxLength: 40 })}
        {choice('lifetime', words.valid, Object.fromEntries(lifetimes.map((n) => [n, lifetimeText(n)])))}
      </div>
      {limited && <p className="text-xs text-fg-2">{words.limit(lifetimeText(limit))}</p>}
      {me.admin && <Checkbox checked={admin} onChange={setAdmin} label={words.admin} />}
      {!admin && (
        <>
          <div className="grid gap-3 sm:grid-cols-2">
            {choice('ns', t.common.namespace, namespaces)}
            {choice('configs', t.nav.configs, words.configs)}
            {choice('services', t.nav.services, words.services)}
            {choice('mcp', t.mcp.servers, words.configs)}
          </div>
          <Field label={words.further} hint={words.furtherHint}>
            {(props) => <Area {...props} rows={2} className="font-mono" value={further} onChange={(event) => setFurther(event.target.value)} />}
          </Field>
        </>
      )}
      <Refusal error={action.error} />
    </FormDialog>
  );
}
