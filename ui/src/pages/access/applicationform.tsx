import { useNavigate } from '@tanstack/react-router';
import { useState } from 'react';
import { accessKeys, maxNameLength } from '../../api/access';
import { adoptToken, adoptUser, applicationQuery, createApplication, setPermissions } from '../../api/applications';
import type { AccountsApplicationChange, AccountsTokenView, AuthApplication } from '../../api/generated';
import { tokenKey } from '../../api/tokens';
import { useNamespace } from '../../app/namespace';
import { UserInput } from '../../app/references';
import { useMe, useServer } from '../../app/server';
import { SaveDialog } from '../../form/dialog';
import { FieldGroup, FormField, SelectField, TextField } from '../../form/fields';
import { editing, useForm, type Form } from '../../form/form';
import { useT } from '../../i18n';
import { Button } from '../../ui/button';
import { Checkbox } from '../../ui/choice';
import { Dialog } from '../../ui/dialog';
import { Select } from '../../ui/field';
import { keysOf, toSet, withPair } from './pairs';
import { NewPassword } from './rotation';
import { emptyScope, lineOf, linesOf, linesRule, permissionOf, PermissionText, ScopeFields, type Scope } from './scope';
import { useValidTokens } from './validtokens';
import { NeverMatches } from './warning';

function PermissionFields({ form }: { form: Form<Scope> }) {
  const words = useT().applications;
  return <ScopeFields form={form} servicesHint={['lookUp', 'register'].includes(form.values.services) && words.discoveryHint} />;
}

interface Props {
  /** The user that becomes the application. */
  user?: string;
  /** The token that becomes the application. */
  token?: AccountsTokenView;
  onClose: () => void;
}

/** Creates an application with a generated password, or from an existing user or token. */
export function ApplicationForm({ user, token, onClose }: Props) {
  const t = useT();
  const words = t.applications;
  const me = useMe();
  const navigate = useNavigate();
  const { modules } = useServer();
  const tokens = useValidTokens() ?? [];
  const [created, setCreated] = useState<AccountsApplicationChange & { name: string }>();
  const tokenOf = (key: string) => token ?? tokens.find((one) => tokenKey(one) === key);
  const nameRule = (source: string, name: string) => {
    if (source === 'user') return name ? name === me.username && words.notYourself : t.access.nameMissing;
    return !name ? words.nameMissing : (!/^[\w.-]+$/.test(name) || name.length > maxNameLength) && words.badName(maxNameLength);
  };
  const form = useForm({
    initial: {
      ...emptyScope(useNamespace()),
      configs: modules.config ? 'r' : '',
      services: modules.naming ? 'register' : '',
      source: user ? 'user' : token ? 'token' : 'new',
      name: user ?? token?.name ?? '',
      token: '',
    },
    rules: (values) => ({
      token: values.source === 'token' && !tokenOf(values.token) && words.tokenMissing,
      name: nameRule(values.source, values.name),
      further: values.source === 'new' && linesRule(values),
    }),
    params: { permissions: 'further', fromToken: 'token' },
    save: async ({ values }) => {
      const { source, name } = values;
      if (source === 'user') return { name, ...(await adoptUser(name)) };
      if (source === 'token') return { name, ...(await adoptToken(name, tokenOf(values.token)!)) };
      return { name, ...(await createApplication(name, linesOf(values).map(permissionOf))) };
    },
    done: ({ name, password, narrowed }) => (password ? '' : [words.adopted(name), narrowed && words.narrowed].filter(Boolean).join(' ')),
    stale: [accessKeys.all],
    then: (result) => {
      if (result.password) return setCreated(result);
      onClose();
      void navigate({ to: '/access/$name', params: { name: 'applications' }, search: { app: result.name } });
    },
  });
  if (created?.password)
    return (
      <NewPassword name={created.name} password={created.password} title={words.created(created.name)} onClose={onClose}>
        <p className="text-sm text-fg-2">{words.use}</p>
        {created.warnings?.map((warning) => (
          <NeverMatches key={warning} warning={warning} />
        ))}
      </NewPassword>
    );
  const { source } = form.values;
  const title = user ? words.fromUser(user) : token ? words.fromToken(token.name) : words.create;
  const sources = Object.entries(words.sources).filter(([key]) => key !== 'token' || tokens.length > 0 || source === 'token');
  const selectToken = (key: string) => {
    if (!form.values.name || form.values.name === tokenOf(form.values.token)?.name) form.set('name', tokenOf(key)?.name ?? '');
    form.set('token', key);
  };
  return (
    <SaveDialog
      form={form}
      onClose={() => form.busy || onClose()} // closing now would lose the password
      title={title}
      submit={source === 'new' ? t.common.create : words.convert}
    >
      {!user && !token && <SelectField form={form} name="source" label={words.source} options={sources} />}
      {source === 'token' && !token && (
        <FormField form={form} name="token" label={words.token}>
          {(props) => (
            <Select {...props} value={form.typed.token} onChange={(event) => selectToken(event.target.value)}>
              <option value="">{words.tokenMissing}</option>
              {tokens.map((one) => (
                <option key={tokenKey(one)} value={tokenKey(one)}>{`${one.name} (${one.username})`}</option>
              ))}
            </Select>
          )}
        </FormField>
      )}
      {source !== 'user' && <TextField form={form} name="name" label={t.common.name} hint={words.nameHint} autoFocus={source === 'new' || Boolean(token)} />}
      {source === 'user' && !user && (
        <FormField form={form} name="name" label={t.login.user}>
          {(props) => <UserInput {...props} {...form.bind('name')} />}
        </FormField>
      )}
      {source === 'new' && <PermissionFields form={form} />}
      {source === 'user' && <p className="text-sm">{words.fromUserText}</p>}
      {source === 'token' && <p className="text-sm">{words.fromTokenText}</p>}
    </SaveDialog>
  );
}

/** Edits the permissions of an application's own role. */
export function PermissionsForm({ application, onClose }: { application: AuthApplication; onClose: () => void }) {
  const t = useT();
  const words = t.applications;
  const { name } = application;
  const [ns] = useState(useNamespace());
  const [warnings, setWarnings] = useState<string[]>();
  const valuesOf = ({ permissions }: AuthApplication) => ({ ...emptyScope(ns), kept: toSet(permissions.map(lineOf)) });
  const form = useForm({
    initial: valuesOf(application),
    edit: editing('application-permissions', applicationQuery(name).queryFn, valuesOf),
    raw: ['kept'],
    rules: (values) => ({ further: linesRule(values) }),
    params: { permissions: 'further' },
    save: ({ values }) => setPermissions(name, [...new Set([...keysOf(values.kept), ...linesOf(values)])].map(permissionOf)),
    done: t.common.saved,
    stale: [accessKeys.all],
    then: (result) => (result.warnings?.length ? setWarnings(result.warnings) : onClose()),
  });
  const title = words.permissionsOf(name);
  if (warnings)
    return (
      <Dialog open onClose={onClose} title={title} footer={<Button onClick={onClose}>{t.common.close}</Button>}>
        {warnings.map((warning) => (
          <NeverMatches key={warning} warning={warning} />
        ))}
      </Dialog>
    );
  const kept = new Set(keysOf(form.typed.kept));
  const lines = [...new Set([...application.permissions.map(lineOf), ...kept])];
  return (
    <SaveDialog form={form} size="medium" onClose={onClose} title={title} submit={t.common.save}>
      {lines.length > 0 && (
        <FieldGroup form={form} name="kept" className="border-b border-line pb-4">
          <p className="text-xs font-medium text-fg-2">{words.keptPermissions}</p>
          <div className="flex max-h-56 flex-col gap-2 overflow-y-auto p-1">
            {lines.map((line) => (
              <Checkbox
                key={line}
                label={<PermissionText permission={permissionOf(line)} />}
                checked={kept.has(line)}
                onChange={(checked) => form.set('kept', withPair(form.typed.kept, line, checked ? '' : undefined))}
              />
            ))}
          </div>
        </FieldGroup>
      )}
      <h3 className="text-sm font-medium">{words.addPermissions}</h3>
      <PermissionFields form={form} />
    </SaveDialog>
  );
}
