import { useState } from 'react';
import { accessKeys } from '../../api/access';
import { ApiError } from '../../api/errors';
import type { AuthLoginAccount, AuthLoginPolicy, PolicyRules } from '../../api/generated';
import { changeLoginPolicy, loginPolicyQuery, unlockUser } from '../../api/loginpolicy';
import { getCapabilities } from '../../api/session';
import { client } from '../../app/client';
import { useAction } from '../../app/mutate';
import { server, useServer } from '../../app/server';
import { hasProvider } from '../../app/sso';
import { SaveDialog } from '../../form/dialog';
import { CheckField, FieldGroup, TextField } from '../../form/fields';
import { editing, useForm, type Editing, type Problems } from '../../form/form';
import { pairChanges } from '../../form/values';
import { useT } from '../../i18n';
import { Button } from '../../ui/button';
import { Field, Select } from '../../ui/field';
import { Strip } from '../../ui/states';
import { Badge } from '../../ui/status';
import { Time } from '../../ui/time';
import { valueAt, withPair } from './pairs';

// Each numeric rule, with the size of its displayed unit and its maximum in that unit.
const fields = [
  ['minLength', 1, 72],
  ['minClasses', 1, 4],
  ['maxFailures', 1, 100],
  ['lockoutSeconds', 60, 1440],
  ['expirySeconds', 86_400, 3650],
  ['idleSeconds', 60, 1440],
] as const;

function valuesOf({ rules, accounts }: AuthLoginPolicy) {
  const numbers = Object.fromEntries(fields.map(([key, unit]) => [key, String(Number((rules[key] / unit).toFixed(4)) || '')]));
  return {
    ...(numbers as Record<(typeof fields)[number][0], string>),
    ssoOnly: rules.ssoOnly,
    rejectPasswords: Boolean(rules.rejectPasswords),
    types: accounts.flatMap(({ username, type }) => (type ? { key: username, value: type } : [])),
    newAdmin: '',
  };
}

type Values = ReturnType<typeof valuesOf>;

function rulesOf({ types: _types, newAdmin: _newAdmin, ...changed }: Partial<Values>): Partial<PolicyRules> {
  const numbers = fields.filter(([key]) => key in changed).map(([key, unit]) => [key, Number(changed[key]) * unit]);
  return { ...changed, ...Object.fromEntries(numbers) };
}

interface Options {
  policy: AuthLoginPolicy;
  /** The accounts whose type the form edits. */
  accounts: AuthLoginAccount[];
  edit: Editing<Values, AuthLoginPolicy>;
  rules?: (values: Values) => Problems<Values>;
  onClose: () => void;
}

// Returns a form that saves account types together with any changed rules, and the fields for the types.
function usePolicyForm({ policy, accounts, edit, rules, onClose }: Options) {
  const words = useT().loginPolicy;
  const [needsAdmin, setNeedsAdmin] = useState(false);
  const form = useForm({
    initial: valuesOf(policy),
    edit,
    raw: ['types'],
    rules: (values) => ({ ...rules?.(values), newAdmin: needsAdmin && !values.newAdmin && words.newAdminMissing }),
    save: ({ values, before, changed }) =>
      changeLoginPolicy(rulesOf(changed), new Map(Object.entries(pairChanges(before.types, values.types).set)), needsAdmin ? values.newAdmin : ''),
    done: words.saved,
    stale: [accessKeys.all],
    then: () => {
      void getCapabilities().then(server.set);
      onClose();
    },
    fail: (error) => {
      void client.invalidateQueries({ queryKey: loginPolicyQuery.queryKey }); // SDKs may have used another account
      const isLastAdmin = error instanceof ApiError && error.key === 'policy_last_admin';
      if (isLastAdmin) setNeedsAdmin(true);
      return isLastAdmin && !needsAdmin;
    },
  });
  const mark = (user: string, type: string) => {
    form.set('types', withPair(form.typed.types, user, type || undefined));
    setNeedsAdmin(false);
  };
  const typeFields = accounts.length > 0 && (
    <FieldGroup form={form} name="types">
      <div className="flex flex-col gap-4">
        {accounts.map(({ username, type: saved, usedBySdk }) => {
          const type = valueAt(form.typed.types, username) ?? '';
          return (
            <Field key={username} label={username} hint={usedBySdk && words.usedBySdk} className="wrap-anywhere">
              {(props) => (
                <Select {...props} value={type} onChange={(event) => mark(username, event.target.value)}>
                  {!(saved && type) && <option value="">{words.unmarked}</option>}
                  <option value="person">{words.person}</option>
                  <option value="application">{words.application}</option>
                </Select>
              )}
            </Field>
          );
        })}
      </div>
    </FieldGroup>
  );
  const inputs = (
    <>
      {typeFields}
      {needsAdmin && <TextField form={form} name="newAdmin" label={words.newAdmin} hint={words.newAdminText} autoFocus />}
    </>
  );
  return { form, inputs };
}

export function PolicyDialog({ policy, onClose }: { policy: AuthLoginPolicy; onClose: () => void }) {
  const t = useT();
  const words = t.loginPolicy;
  const { auth } = useServer();
  const accounts = policy.accounts.filter((account) => account.usedBySdk && account.type !== 'application'); // applications have their own page
  const saved = valuesOf(policy); // a duration that was set elsewhere can be a fraction of its unit
  const rules = (values: Values): Problems<Values> => {
    const invalid = fields.filter(([key, , max]) => values[key] !== saved[key] && (!/^\d*$/.test(values[key]) || Number(values[key]) > max));
    const turnsOn = (['maxFailures', 'expirySeconds', 'rejectPasswords'] as const).some((key) => Number(values[key]) && !policy.rules[key]);
    const undecided = accounts.find((account) => !valueAt(values.types, account.username));
    return {
      lockoutSeconds: Number(values.maxFailures) > 0 && !Number(values.lockoutSeconds) && words.durationMissing,
      ...Object.fromEntries(invalid.map(([key, , max]) => [key, words.range(max)])),
      types: turnsOn && undecided && words.decide(undecided.username),
    };
  };
  const { form, inputs } = usePolicyForm({ policy, accounts, edit: editing('login-policy', loginPolicyQuery.queryFn, valuesOf), rules, onClose });
  return (
    <SaveDialog form={form} size="medium" onClose={onClose} title={words.title} description={words.text} submit={t.common.save}>
      {!auth.loginRequired && <Strip>{words.consoleOpen}</Strip>}
      <div className="grid gap-4 sm:grid-cols-2">
        {fields.map(([key]) => (
          <TextField
            key={key}
            form={form}
            name={key}
            label={words.rules[key]}
            hint={key === 'minClasses' && words.classes}
            inputMode="numeric"
            placeholder={words.off}
          />
        ))}
      </div>
      {(['ssoOnly', 'rejectPasswords'] as const).map(
        (key) => (hasProvider() || policy.rules[key]) && <CheckField key={key} form={form} name={key} label={words.rules[key]} />,
      )}
      {form.values.rejectPasswords && !auth.enforced && <Strip>{words.clientsOpen}</Strip>}
      {accounts.length > 0 && <p className="border-t border-line pt-3 text-sm text-fg-2">{words.typeText}</p>}
      {inputs}
    </SaveDialog>
  );
}

export function AccountTypeDialog({ policy, account, onClose }: { policy: AuthLoginPolicy; account: AuthLoginAccount; onClose: () => void }) {
  const t = useT();
  const { form, inputs } = usePolicyForm({ policy, accounts: [account], edit: editing('account-type', loginPolicyQuery.queryFn, valuesOf), onClose });
  return (
    <SaveDialog form={form} onClose={onClose} title={t.loginPolicy.typeOf(account.username)} description={t.loginPolicy.typeText} submit={t.common.save}>
      {inputs}
    </SaveDialog>
  );
}

export function AccountBadge({ account, now }: { account: AuthLoginAccount; now: number }) {
  const words = useT().loginPolicy;
  if (account.type === 'application') return <Badge level="info">{words.application}</Badge>;
  return account.passwordExpires && account.passwordExpires <= now ? <Badge level="warn">{words.expired}</Badge> : null;
}

/** Lists the locked accounts. They have their own list because the user table lacks some LDAP users. */
export function LockedAccounts({ accounts, why }: { accounts: AuthLoginAccount[]; why: string | false }) {
  const words = useT().loginPolicy;
  const unlock = useAction({ run: (name: string) => unlockUser(name), done: (_, name) => words.unlocked(name), stale: [accessKeys.all] });
  const locked = accounts.filter((account) => account.lockedUntil);
  if (!locked.length) return null;
  return (
    <ul aria-label={words.lockedAccounts} className="max-h-60 overflow-y-auto border-b border-line">
      {locked.map(({ username, lockedUntil, lockedByAddress, lockedByClient }) => (
        <li key={username} className="flex flex-wrap items-center gap-2 gutter py-2 text-sm">
          <Badge level="bad">{words.locked}</Badge>
          <span className="font-medium wrap-anywhere">{username}</span>
          <span className="grow text-fg-2">
            {words.lockoutEnds} <Time at={lockedUntil} />
          </span>
          <Button writes why={why} onClick={() => unlock.mutate(username)}>
            {words.unlock}
          </Button>
          {lockedByAddress && (
            <span className="w-full wrap-anywhere text-fg-2">
              {words.lockedBy(lockedByAddress)} <bdi className="font-mono">{lockedByClient}</bdi>
            </span>
          )}
        </li>
      ))}
    </ul>
  );
}
