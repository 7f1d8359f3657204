import { useState } from 'react';
import { accessKeys } from '../../api/access';
import { ApiError } from '../../api/errors';
import { changeLoginPolicy, type LoginAccount, type LoginPolicy, type LoginRules, loginPolicyQuery, unlockUser } from '../../api/loginpolicy';
import { getCapabilities } from '../../api/session';
import { client } from '../../app/client';
import { useAction } from '../../app/mutate';
import { server, useServer } from '../../app/server';
import { hasProvider } from '../../app/sso';
import { useT } from '../../i18n';
import { Button } from '../../ui/button';
import { Checkbox } from '../../ui/choice';
import { FormDialog } from '../../ui/dialog';
import { Field, Input, Select } from '../../ui/field';
import { Strip } from '../../ui/states';
import { Badge } from '../../ui/status';
import { Time } from '../../ui/time';

// Each numeric rule, with the size of its displayed unit and its maximum in that unit.
const fields = [
  ['minLength', 1, 72],
  ['minClasses', 1, 4],
  ['maxFailures', 1, 100],
  ['lockoutSeconds', 60, 1440],
  ['expirySeconds', 86_400, 3650],
  ['idleSeconds', 60, 1440],
] as const;

// Holds the account types that a dialog edits, and saves them together with any changed rules.
function useAccountTypes(accounts: LoginAccount[], onClose: () => void) {
  const words = useT().loginPolicy;
  const [marks, setMarks] = useState(new Map<string, string>());
  const [newAdmin, setNewAdmin] = useState<string>(); // undefined until the server requires one
  const save = useAction({
    run: async (rules: Partial<LoginRules>) => {
      await changeLoginPolicy(rules, marks, newAdmin ?? '');
    },
    done: words.saved,
    stale: [accessKeys.all],
    then: () => {
      void getCapabilities().then(server.set);
      onClose();
    },
    fail: (error) => {
      void client.invalidateQueries({ queryKey: loginPolicyQuery.queryKey }); // SDKs may have used another account
      const needsAdmin = error instanceof ApiError && error.key === 'policy_last_admin';
      if (needsAdmin) setNewAdmin('');
      return needsAdmin;
    },
  });
  const typeOf = (account: LoginAccount) => marks.get(account.username) ?? account.type ?? '';
  const mark = (user: string, type: string) => {
    setMarks(new Map(marks).set(user, type));
    setNewAdmin(undefined);
  };
  const inputs = (
    <>
      {accounts.map((account) => (
        <Field key={account.username} label={account.username} hint={account.usedBySdk ? words.usedBySdk : undefined} className="wrap-anywhere">
          {(props) => (
            <Select {...props} value={typeOf(account)} onChange={(event) => mark(account.username, event.target.value)}>
              {!account.type && <option value="">{words.unmarked}</option>}
              <option value="person">{words.person}</option>
              <option value="application">{words.application}</option>
            </Select>
          )}
        </Field>
      ))}
      {newAdmin !== undefined && (
        <Field label={words.newAdmin} hint={words.newAdminText}>
          {(props) => <Input {...props} autoFocus value={newAdmin} onChange={(event) => setNewAdmin(event.target.value)} />}
        </Field>
      )}
    </>
  );
  return { save, inputs, why: newAdmin === '' && words.newAdminMissing, undecided: accounts.find((account) => !typeOf(account)) };
}

export function PolicyDialog({ policy, onClose }: { policy: LoginPolicy; onClose: () => void }) {
  const t = useT();
  const words = t.loginPolicy;
  const { auth } = useServer();
  const [typed, setTyped] = useState<Record<string, string>>({});
  const [changed, setChanged] = useState<Partial<LoginRules>>({});
  const accounts = policy.accounts.filter((account) => account.usedBySdk || account.type === 'application');
  const types = useAccountTypes(accounts, onClose);
  const rules = { ...policy.rules, ...changed };
  const turnsOn = (['maxFailures', 'expirySeconds', 'rejectPasswords'] as const).some((key) => rules[key] && !policy.rules[key]);
  const invalid = fields.filter(([key, , max]) => !/^\d*$/.test(typed[key] ?? '') || Number(typed[key]) > max);
  const why =
    (invalid[0] && words.range(invalid[0][2])) ||
    (rules.maxFailures > 0 && !rules.lockoutSeconds && words.durationMissing) ||
    (turnsOn && types.undecided && words.decide(types.undecided.username)) ||
    types.why;
  return (
    <FormDialog
      open
      size="medium"
      onClose={onClose}
      title={words.title}
      description={words.text}
      submit={t.common.save}
      why={why}
      busy={types.save.isPending}
      onSubmit={() => types.save.mutate(changed)}
    >
      {!auth.loginRequired && <Strip>{words.consoleOpen}</Strip>}
      <div className="grid gap-4 sm:grid-cols-2">
        {fields.map(([key, unit, max]) => (
          <Field
            key={key}
            label={words.rules[key]}
            hint={key === 'minClasses' ? words.classes : undefined}
            error={invalid.some(([one]) => one === key) && words.range(max)}
          >
            {(props) => (
              <Input
                {...props}
                inputMode="numeric"
                placeholder={words.off}
                value={typed[key] ?? (Number((rules[key] / unit).toFixed(4)) || '')}
                onChange={({ target: { value } }) => {
                  setTyped({ ...typed, [key]: value });
                  setChanged({ ...changed, [key]: Number(value) * unit });
                }}
              />
            )}
          </Field>
        ))}
      </div>
      {(hasProvider() || policy.rules.ssoOnly) && (
        <Checkbox checked={rules.ssoOnly} onChange={(ssoOnly) => setChanged({ ...changed, ssoOnly })} label={words.rules.ssoOnly} />
      )}
      {(hasProvider() || policy.rules.rejectPasswords) && (
        <Checkbox
          checked={Boolean(rules.rejectPasswords)}
          onChange={(rejectPasswords) => setChanged({ ...changed, rejectPasswords })}
          label={words.rules.rejectPasswords}
        />
      )}
      {rules.rejectPasswords && !auth.enforced && <Strip>{words.clientsOpen}</Strip>}
      {accounts.length > 0 && <p className="border-t border-line pt-3 text-sm text-fg-2">{words.typeText}</p>}
      {types.inputs}
    </FormDialog>
  );
}

export function AccountTypeDialog({ account, onClose }: { account: LoginAccount; onClose: () => void }) {
  const t = useT();
  const { save, inputs, why } = useAccountTypes([account], onClose);
  return (
    <FormDialog
      open
      onClose={onClose}
      title={t.loginPolicy.typeOf(account.username)}
      description={t.loginPolicy.typeText}
      submit={t.common.save}
      why={why}
      busy={save.isPending}
      onSubmit={() => save.mutate({})}
    >
      {inputs}
    </FormDialog>
  );
}

export function AccountBadge({ account, now }: { account: LoginAccount; now: number }) {
  const words = useT().loginPolicy;
  if (account.type === 'application') return <Badge level="info">{words.application}</Badge>;
  return account.passwordExpires && account.passwordExpires <= now ? <Badge level="warn">{words.expired}</Badge> : null;
}

/** Lists the locked accounts. They have their own list because the user table lacks some LDAP users. */
export function LockedAccounts({ accounts, why }: { accounts: LoginAccount[]; why: string | false }) {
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
