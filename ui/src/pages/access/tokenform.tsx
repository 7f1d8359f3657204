import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import type { AccountsTokenView } from '../../api/generated';
import { getSamples } from '../../api/session';
import { createToken, extendToken, tokensQuery } from '../../api/tokens';
import { useNamespace } from '../../app/namespace';
import { useMe, useServer } from '../../app/server';
import { SaveDialog } from '../../form/dialog';
import { CheckField, SelectField, TextField } from '../../form/fields';
import { useForm } from '../../form/form';
import { useT } from '../../i18n';
import { Button } from '../../ui/button';
import { CopyButton } from '../../ui/copybutton';
import { Dialog } from '../../ui/dialog';
import { Snippet } from '../../ui/snippet';
import { useLifetimes } from './lifetime';
import { emptyScope, linesOf, linesRule, permissionOf, ScopeFields } from './scope';
import { NeverMatches } from './warning';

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
  token: AccountsTokenView & { secret: string };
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
  const { modules } = useServer();
  const lifetimes = useLifetimes(me.username);
  const [token, setToken] = useState<SecretProps['token']>();
  const nameRule = (name: string) => {
    if (!/^[\p{L}\p{N}_.-]{1,40}$/u.test(name)) return name ? words.badName : words.nameMissing;
    return tokens?.some((one) => one.username === me.username && one.name === name) && words.taken(name);
  };
  const form = useForm({
    initial: { ...emptyScope(here), configs: 'r', name: '', admin: false, lifetime: '' },
    rules: (values) => ({
      name: nameRule(values.name),
      configs: !values.admin && !linesOf(values).length && words.scopeMissing,
      further: !values.admin && linesRule(values),
    }),
    params: { duration: 'lifetime' },
    save: ({ values }) => createToken(values.name, values.lifetime, values.admin, values.admin ? [] : linesOf(values).map(permissionOf)),
    stale: [tokensQuery.queryKey],
    then: (created) => setToken(created),
  });
  const { values } = form;
  const granted = (['configs', 'services', 'mcp'] as const).find((kind) => values.admin || values[kind]) ?? 'configs';
  if (token) return <Secret token={token} ns={values.ns} kind={modules.config ? granted : 'services'} onClose={onClose} />;
  return (
    <SaveDialog form={form} onClose={onClose} title={words.create} submit={t.common.create}>
      <TextField form={form} name="name" label={t.common.name} hint={words.nameHint} autoFocus />
      <SelectField form={form} name="lifetime" label={words.valid} hint={lifetimes.note} options={lifetimes.options} />
      {me.admin && <CheckField form={form} name="admin" label={words.admin} />}
      {!values.admin && <ScopeFields form={form} />}
    </SaveDialog>
  );
}

/** Moves the expiry of a token, which keeps its secret. */
export function ExtendForm({ token, onClose }: { token: AccountsTokenView; onClose: () => void }) {
  const words = useT().tokens;
  const lifetimes = useLifetimes(token.username);
  const form = useForm({
    initial: { lifetime: '' },
    params: { duration: 'lifetime' },
    save: ({ values }) => extendToken(token, values.lifetime),
    done: words.extended(token.name),
    stale: [tokensQuery.queryKey],
    then: onClose,
  });
  return (
    <SaveDialog form={form} onClose={onClose} title={words.extendOne(token.name)} description={words.extendText} submit={words.extend}>
      <SelectField form={form} name="lifetime" label={words.valid} hint={lifetimes.note} options={lifetimes.options} />
    </SaveDialog>
  );
}
