import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { getSamples } from '../../api/session';
import { createToken, tokensQuery, type Permission, type Token } from '../../api/tokens';
import { useNamespace } from '../../app/namespace';
import { NamespaceSelect } from '../../app/references';
import { useMe, useServer } from '../../app/server';
import { SaveDialog } from '../../form/dialog';
import { CheckField, FormField, SelectField, TextField } from '../../form/fields';
import { useForm } from '../../form/form';
import { useT } from '../../i18n';
import { Button } from '../../ui/button';
import { CopyButton } from '../../ui/copybutton';
import { Dialog } from '../../ui/dialog';
import { Area } from '../../ui/field';
import { Snippet } from '../../ui/snippet';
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

const defaults = { name: '', admin: false, configs: 'r', services: '', mcp: '', further: '' };

// Returns the scope as lines of the form RESOURCE=ACTION.
function scopeOf({ admin, ns, configs, services, mcp, further }: typeof defaults & { ns: string }): string[] {
  if (admin) return [];
  const chosen = [configs && `config/*=${configs}`, onServices[services], mcp && `ai/*=${mcp}`].filter(Boolean).map((right) => `${ns}:*:${right}`);
  return [...chosen, ...further.split('\n').map((line) => line.trim())].filter(Boolean);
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
  const tokens = useQuery(tokensQuery).data;
  const { limits, modules } = useServer();
  const limit = Math.floor((limits.maxTokenLifetime ?? builtInLimit * 1000) / 1000);
  const limited = limit < builtInLimit;
  const lifetimes = limited ? [...usualLifetimes.filter((one) => one < limit), limit] : usualLifetimes;
  const lifetimeText = (seconds: number) =>
    seconds % day === 0 ? words.days(seconds / day) : seconds % 3600 === 0 ? words.hours(seconds / 3600) : words.seconds(seconds);
  const [token, setToken] = useState<SecretProps['token']>();
  const nameRule = (name: string) => {
    if (!/^[\p{L}\p{N}_.-]{1,40}$/u.test(name)) return name ? words.badName : words.nameMissing;
    return tokens?.some((one) => one.username === me.username && one.name === name) && words.taken(name);
  };
  const form = useForm({
    initial: { ...defaults, lifetime: String(Math.min(90 * day, limit)), ns: here },
    rules: (values) => {
      const lines = scopeOf(values);
      const odd = lines.find((line) => !isPermission(line));
      return { name: nameRule(values.name), configs: !values.admin && !lines.length && words.scopeMissing, further: odd && words.badLine(odd) };
    },
    params: { duration: 'lifetime' },
    save: ({ values }) => createToken(values.name, values.lifetime, values.admin, scopeOf(values).map(permissionOf)),
    stale: [tokensQuery.queryKey],
    then: (created) => setToken(created),
  });
  const { values } = form;
  const granted = (['configs', 'services', 'mcp'] as const).find((kind) => values.admin || values[kind]) ?? 'configs';
  if (token) return <Secret token={token} ns={values.ns} kind={modules.config ? granted : 'services'} onClose={onClose} />;
  return (
    <SaveDialog form={form} onClose={onClose} title={words.create} submit={t.common.create}>
      <div className="grid items-start gap-3 sm:grid-cols-2">
        <TextField form={form} name="name" label={t.common.name} hint={words.nameHint} autoFocus />
        <SelectField form={form} name="lifetime" label={words.valid} options={lifetimes.map((seconds) => [String(seconds), lifetimeText(seconds)])} />
      </div>
      {limited && <p className="text-xs text-fg-2">{words.limit(lifetimeText(limit))}</p>}
      {me.admin && <CheckField form={form} name="admin" label={words.admin} />}
      {!values.admin && (
        <>
          <div className="grid gap-3 sm:grid-cols-2">
            <FormField form={form} name="ns" label={t.common.namespace}>
              {(props) => <NamespaceSelect {...props} {...form.bind('ns')} />}
            </FormField>
            <SelectField form={form} name="configs" label={t.nav.configs} options={Object.entries(words.configs)} />
            <SelectField form={form} name="services" label={t.nav.services} options={Object.entries(words.services)} />
            <SelectField form={form} name="mcp" label={t.mcp.servers} options={Object.entries(words.configs)} />
          </div>
          <FormField form={form} name="further" label={words.further} hint={words.furtherHint}>
            {(props) => <Area {...props} {...form.bind('further')} rows={2} className="font-mono" />}
          </FormField>
        </>
      )}
    </SaveDialog>
  );
}
