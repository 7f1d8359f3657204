import { useQuery } from '@tanstack/react-query';
import { KeyRound } from 'lucide-react';
import { useEffect, useState, type ReactNode } from 'react';
import { maxNameLength } from '../api/access';
import { ApiError } from '../api/errors';
import { fleetQuery } from '../api/fleet';
import type { AccountsIdentity } from '../api/generated';
import { changeExpiredPassword, getMe, logIn, setUp } from '../api/session';
import { FormError } from '../form/errors';
import { CheckField, TextField } from '../form/fields';
import { useForm } from '../form/form';
import { atMost } from '../form/rules';
import { useT } from '../i18n';
import { errorText } from '../i18n/errors';
import { change, settings } from '../lib/settings';
import { useStore } from '../lib/store';
import { Button } from '../ui/button';
import { CopyButton } from '../ui/copybutton';
import { Field, Input, Password } from '../ui/field';
import { Logo } from './header';
import { NewPasswordFields, usePasswordRules } from './password';
import { caller, server, useServer } from './server';
import { hasProvider, leaveToLogIn, logInBeside, ofProvider, onLoginBeside, outcome } from './sso';

/** The card layout of the login and setup pages. */
function Entrance({ title, text, children }: { title: string; text?: string; children: ReactNode }) {
  const t = useT();
  const has = useServer();
  const { language, theme } = useStore(settings);
  useEffect(() => {
    document.title = `${title} · Pharos`;
  }, [title]);
  return (
    <main className="flex min-h-dvh flex-col items-center justify-center gap-5 p-4">
      <div className="w-full max-w-[400px] rounded-2xl border border-line bg-surface p-7 shadow-pop">
        <div className="mb-5 flex items-center gap-3">
          <Logo />
          <h1 className="text-lg font-semibold">{title}</h1>
        </div>
        {text && <p className="-mt-2 mb-5 text-sm text-fg-2">{text}</p>}
        {children}
      </div>
      <div className="flex items-center gap-4 text-xs text-fg-2">
        <span>{t.common.version(has.version)}</span>
        <button type="button" className="h-6 underline" onClick={() => change({ language: language === 'zh' ? 'en' : 'zh' })}>
          {language === 'zh' ? 'English' : '中文'}
        </button>
        <button type="button" className="h-6 underline" onClick={() => change({ theme: theme === 'dark' ? 'light' : 'dark' })}>
          {theme === 'dark' ? t.nav.themes.light : t.nav.themes.dark}
        </button>
      </div>
    </main>
  );
}

function Fields({ onSubmit, children }: { onSubmit: () => void; children: ReactNode }) {
  return (
    <form
      className="flex flex-col gap-4"
      onSubmit={(event) => {
        event.preventDefault();
        onSubmit();
      }}
    >
      {children}
    </form>
  );
}

function Problem({ text }: { text: string | false | undefined }) {
  if (!text) return null;
  return (
    <p role="alert" className="rounded-md bg-bad-soft px-3 py-2 text-sm text-bad">
      {text}
    </p>
  );
}

function useCountdown(): [number, (seconds: number) => void] {
  const [left, setLeft] = useState(0);
  useEffect(() => {
    if (left <= 0) return undefined;
    const timer = setTimeout(() => setLeft(left - 1), 1000);
    return () => clearTimeout(timer);
  }, [left]);
  return [left, setLeft];
}

/** The single sign-on button, shown above the local login form. In the re-login dialog, it opens a new tab. */
function SingleSignOn({ beside, onDone }: { beside: boolean; onDone: (me: AccountsIdentity) => void }) {
  const t = useT();
  const keys = t.errorKeys as Record<string, string>;
  const problem = !beside && Object.hasOwn(keys, outcome) && keys[outcome];
  useEffect(() => (beside ? onLoginBeside(() => void getMe().then(onDone, () => undefined)) : undefined), [beside, onDone]);
  return (
    <>
      <Problem text={problem} />
      <Button look="primary" icon={KeyRound} autoFocus onClick={beside ? logInBeside : leaveToLogIn} className="h-9 w-full">
        {t.login.sso}
      </Button>
    </>
  );
}

/** The form that replaces an expired password. */
function ExpiredForm({ username, old, onChanged, onCancel }: { username: string; old: string; onChanged: (next: string) => void; onCancel: () => void }) {
  const t = useT();
  const form = useForm({
    initial: { password: '', again: '' },
    raw: ['password', 'again'],
    rules: usePasswordRules().newPasswordRules,
    params: { new: 'password' },
    save: ({ values }) => changeExpiredPassword(username, old, values.password).then(() => values.password),
    then: onChanged,
  });
  return (
    <Fields onSubmit={form.submit}>
      <p role="alert" className="rounded-md bg-warn-soft px-3 py-2 text-sm text-warn">
        {t.errorKeys.password_expired}
      </p>
      <NewPasswordFields form={form} autoFocus />
      <FormError form={form} />
      <Button look="primary" type="submit" busy={form.busy} why={form.why} className="h-9 w-full">
        {t.loginPolicy.changeAndLogIn}
      </Button>
      <Button onClick={onCancel}>{t.common.cancel}</Button>
    </Fields>
  );
}

/** The username and password form. It is used on the login page, without a name, and in a dialog when a session has expired. */
export function LoginForm({ name: was, onDone }: { name?: string; onDone: (me: AccountsIdentity) => void }) {
  const t = useT();
  const sso = hasProvider();
  const name = was && !ofProvider(was) ? was : '';
  const { auth } = useServer();
  const [expiry, setExpiry] = useState<'expired' | 'replaced'>();
  const [recovering, setRecovering] = useState(false);
  const [left, wait] = useCountdown();
  const form = useForm({
    initial: { username: name, password: '' },
    raw: ['username', 'password'], // the name of an existing account can start or end with a space
    save: ({ values }) => logIn(values.username, values.password),
    then: (me) => onDone(me),
    fail: (error): boolean => {
      const { key, params } = error instanceof ApiError ? error : { key: '', params: undefined };
      if (key === 'password_expired') {
        setExpiry('expired');
        return true;
      }
      if (key === 'sso_only') {
        server.set({ ...server.get()!, auth: { ...auth, ssoOnly: true } }); // the policy may be newer than the page
        setRecovering(false);
      }
      if (key === 'throttled') wait(Math.max(1, Math.ceil(Number(params?.retryAfter) || 5)));
      form.set('password', '');
      return key === 'throttled';
    },
  });
  useEffect(() => {
    if (expiry !== 'replaced') return;
    setExpiry(undefined);
    form.submit();
  }, [expiry, form]);
  const logInWith = (password: string) => {
    form.set('password', password);
    setExpiry('replaced');
  };
  const mayBeLocked = auth.lockout && form.error instanceof ApiError && form.error.key === 'password';
  const problem = Boolean(form.error) && `${errorText(form.error)} ${mayBeLocked ? t.loginPolicy.mayBeLocked : ''}`.trim();
  if (expiry === 'expired')
    return <ExpiredForm username={form.values.username} old={form.values.password} onChanged={logInWith} onCancel={() => setExpiry(undefined)} />;
  if (sso && auth.ssoOnly && !recovering)
    return (
      <div className="flex flex-col gap-4">
        <Problem text={problem} />
        <SingleSignOn beside={was !== undefined} onDone={onDone} />
        <button type="button" className="h-6 text-xs text-fg-2 underline" onClick={() => setRecovering(true)}>
          {t.loginPolicy.recover}
        </button>
      </div>
    );
  return (
    <Fields onSubmit={() => left > 0 || form.submit()}>
      {sso && <SingleSignOn beside={was !== undefined} onDone={onDone} />}
      {sso && (
        <p className="flex items-center gap-3 text-xs text-fg-2 before:h-px before:flex-1 before:bg-line after:h-px after:flex-1 after:bg-line">
          {t.login.orLocal}
        </p>
      )}
      <Field label={t.login.user}>
        {(props) => <Input {...props} {...form.bind('username')} required autoFocus={!name && !sso} autoComplete="username" autoCapitalize="none" />}
      </Field>
      <Field label={t.login.password}>
        {(props) => <Password {...props} {...form.bind('password')} required autoFocus={Boolean(name)} autoComplete="current-password" />}
      </Field>
      <Problem text={left > 0 ? t.login.wait(left) : problem} />
      <Button look={sso ? 'plain' : 'primary'} type="submit" busy={form.busy} disabled={left > 0} className="h-9 w-full">
        {t.login.logIn}
      </Button>
    </Fields>
  );
}

export function LoginPage({ onDone }: { onDone: (me: AccountsIdentity) => void }) {
  const t = useT();
  const has = useServer();
  const [first, setFirst] = useState(false);
  if (has.auth.setupNeeded && (first || !hasProvider())) return <SetupPage onDone={onDone} />;
  return (
    <Entrance title={t.login.title}>
      <LoginForm onDone={onDone} />
      {has.auth.setupNeeded && (
        <button type="button" className="mt-4 h-6 w-full text-xs text-fg-2 underline" onClick={() => setFirst(true)}>
          {t.login.makeLocal}
        </button>
      )}
    </Entrance>
  );
}

const alphabet = 'abcdefghijkmnpqrstuvwxyzABCDEFGHJKLMNPQRSTUVWXYZ23456789';

// getRandomValues exists on plain HTTP too. 224 is four times the alphabet's
// 56 letters, so that every letter is equally likely.
function invent(length = 20): string {
  let text = '';
  while (text.length < length) {
    for (const byte of crypto.getRandomValues(new Uint8Array(length))) {
      if (byte < 224 && text.length < length) text += alphabet[byte % alphabet.length];
    }
  }
  return text;
}

/** The name that Nacos reserves for the first administrator. */
const reservedName = 'nacos';
const maxNamedClients = 10;

/** Says that applications will need credentials, and names the connected ones if the caller may list them. */
function ClosingNotice() {
  const t = useT();
  const mayList = useStore(caller) !== undefined;
  const clients = useQuery({ ...fleetQuery('', '', '', 1, maxNamedClients), enabled: mayList }).data;
  const more = clients ? clients.totalCount - clients.pageItems.length : 0;
  return (
    <div role="note" className="flex flex-col gap-2 rounded-md bg-warn-soft px-3 py-2 text-sm text-warn">
      <p>{t.login.setupCloses}</p>
      {clients && clients.pageItems.length > 0 && (
        <div>
          <p className="font-medium">{t.login.setupClients}</p>
          <ul aria-label={t.login.setupClients} className="list-inside list-disc wrap-anywhere">
            {clients.pageItems.map(({ name, app, ip }) => (
              <li key={`${app} ${ip}`}>{name || app ? `${name || app} (${ip})` : ip}</li>
            ))}
          </ul>
          {more > 0 && <p>{t.login.setupMoreClients(more)}</p>}
        </div>
      )}
    </div>
  );
}

/** The form that creates the first administrator. */
export function SetupForm({ onDone }: { onDone: (me: AccountsIdentity) => void }) {
  const t = useT();
  const has = useServer();
  const { newPasswordRules } = usePasswordRules();
  const suggested = has.auth.setupUser ?? reservedName;
  const [needsCode, setNeedsCode] = useState(!has.auth.setupHere);
  const form = useForm({
    initial: { username: suggested, password: '', again: '', code: '', invented: '', stored: false },
    raw: ['password', 'again'],
    rules: (values) => ({
      username: values.username ? atMost(values.username, maxNameLength) : t.login.userMissing,
      ...newPasswordRules(values),
      invented: values.invented === values.password && !values.stored && t.login.storeFirst,
      code: needsCode && !values.code && t.login.codeMissing,
    }),
    save: ({ values }) => setUp(values.username, values.password, values.code),
    then: (me) => onDone(me),
    fail: (error) => {
      if (error instanceof ApiError && error.key === 'setup') setNeedsCode(true); // the name belongs to an existing user
      return false;
    },
  });
  const { username, password, invented } = form.values;
  const reservedWarning = suggested === reservedName ? has.auth.setupReplaces && t.login.setupReplaces : t.login.setupOverwrites;
  const warning = username === reservedName && reservedWarning;
  const generate = () => {
    const text = invent();
    for (const name of ['invented', 'password', 'again'] as const) form.set(name, text);
    form.set('stored', false);
  };
  return (
    <Fields onSubmit={form.submit}>
      {has.auth.closes && <ClosingNotice />}
      <TextField
        form={form}
        name="username"
        label={t.login.user}
        hint={suggested !== reservedName && !warning && t.login.setupKeeps}
        autoComplete="username"
        autoCapitalize="none"
      />
      {warning && <p className="rounded-md bg-warn-soft px-3 py-2 text-sm text-warn">{warning}</p>}
      <NewPasswordFields form={form} />
      {needsCode && <TextField form={form} name="code" label={t.login.code} hint={t.login.codeText} />}
      {invented && invented === password ? (
        <div className="flex flex-col gap-2 rounded-lg bg-sunken p-3">
          <div className="flex items-center justify-between gap-2">
            <code className="font-mono text-sm break-all select-all">{invented}</code>
            <CopyButton text={invented} />
          </div>
          <CheckField form={form} name="stored" label={t.login.stored} />
        </div>
      ) : (
        <Button onClick={generate}>{t.login.generate}</Button>
      )}
      <FormError form={form} />
      <Button look="primary" type="submit" busy={form.busy} why={form.why} className="h-9 w-full">
        {t.login.create}
      </Button>
    </Fields>
  );
}

function SetupPage({ onDone }: { onDone: (me: AccountsIdentity) => void }) {
  const t = useT();
  return (
    <Entrance title={t.login.setup} text={t.login.setupText}>
      <SetupForm onDone={onDone} />
    </Entrance>
  );
}
