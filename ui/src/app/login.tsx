import { useQuery } from '@tanstack/react-query';
import { KeyRound } from 'lucide-react';
import { useEffect, useState, type ReactNode } from 'react';
import { ApiError } from '../api/errors';
import { fleetQuery } from '../api/fleet';
import { changeExpiredPassword, getMe, logIn, setUp, type Me } from '../api/session';
import { useT } from '../i18n';
import { errorText } from '../i18n/errors';
import { change, settings } from '../lib/settings';
import { useStore } from '../lib/store';
import { Button } from '../ui/button';
import { Checkbox } from '../ui/choice';
import { CopyButton } from '../ui/copybutton';
import { Field, Input, Password } from '../ui/field';
import { Logo } from './header';
import { useAction } from './mutate';
import { usePasswordRules } from './password';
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
function SingleSignOn({ beside, onDone }: { beside: boolean; onDone: (me: Me) => void }) {
  const t = useT();
  const keys = t.errorKeys as Record<string, string>;
  const problem = !beside && Object.hasOwn(keys, outcome) && keys[outcome];
  useEffect(() => (beside ? onLoginBeside(() => void getMe().then(onDone, () => undefined)) : undefined), [beside, onDone]);
  return (
    <>
      {problem && (
        <p role="alert" className="rounded-md bg-bad-soft px-3 py-2 text-sm text-bad">
          {problem}
        </p>
      )}
      <Button look="primary" icon={KeyRound} autoFocus onClick={beside ? logInBeside : leaveToLogIn} className="h-9 w-full">
        {t.login.sso}
      </Button>
    </>
  );
}

/** The form that replaces an expired password. */
function ExpiredForm({ username, old, onChanged, onCancel }: { username: string; old: string; onChanged: (next: string) => void; onCancel: () => void }) {
  const t = useT();
  const { hint, weak } = usePasswordRules();
  const [next, setNext] = useState('');
  const [again, setAgain] = useState('');
  const save = useAction({ run: () => changeExpiredPassword(username, old, next), then: () => onChanged(next) });
  const why = weak(next) || (next !== again && t.login.differ);
  return (
    <form
      className="flex flex-col gap-4"
      onSubmit={(event) => {
        event.preventDefault();
        if (!why && !save.isPending) save.mutate();
      }}
    >
      <p role="alert" className="rounded-md bg-warn-soft px-3 py-2 text-sm text-warn">
        {t.errorKeys.password_expired}
      </p>
      <Field label={t.login.next} hint={hint}>
        {(props) => <Password {...props} autoFocus autoComplete="new-password" value={next} onChange={(event) => setNext(event.target.value)} />}
      </Field>
      <Field label={t.login.again} error={again !== '' && next !== again && t.login.differ}>
        {(props) => <Password {...props} autoComplete="new-password" value={again} onChange={(event) => setAgain(event.target.value)} />}
      </Field>
      <Button look="primary" type="submit" busy={save.isPending} why={why} onClick={() => undefined} className="h-9 w-full">
        {t.loginPolicy.changeAndLogIn}
      </Button>
      <Button onClick={onCancel}>{t.common.cancel}</Button>
    </form>
  );
}

/** The username and password form. It is used on the login page, without a name, and in a dialog when a session has expired. */
export function LoginForm({ name: was, onDone }: { name?: string; onDone: (me: Me) => void }) {
  const t = useT();
  const sso = hasProvider();
  const name = was && !ofProvider(was) ? was : '';
  const [username, setUsername] = useState(name);
  const [password, setPassword] = useState('');
  const [problem, setProblem] = useState('');
  const [busy, setBusy] = useState(false);
  const { auth } = useServer();
  const [expired, setExpired] = useState(false);
  const [recovering, setRecovering] = useState(false);
  const [left, wait] = useCountdown();
  const submit = async (secret: string) => {
    if (busy || left > 0) return;
    setBusy(true);
    try {
      onDone(await logIn(username, secret));
    } catch (error) {
      const key = error instanceof ApiError && error.key;
      if (key === 'password_expired') return setExpired(true);
      if (key === 'sso_only') {
        server.set({ ...server.get()!, auth: { ...auth, ssoOnly: true } }); // the policy may be newer than the page
        setRecovering(false);
      }
      const throttled = error instanceof ApiError && error.key === 'throttled';
      if (throttled) wait(Math.max(1, Math.ceil(Number(error.params.retryAfter) || 5)));
      const text = key === 'password' && auth.lockout ? `${errorText(error)} ${t.loginPolicy.mayBeLocked}` : errorText(error);
      setProblem(throttled ? '' : text);
      setPassword('');
    } finally {
      setBusy(false);
    }
  };
  const changed = (next: string) => {
    setExpired(false);
    setProblem('');
    setPassword(next);
    void submit(next);
  };
  if (expired) return <ExpiredForm username={username} old={password} onChanged={changed} onCancel={() => setExpired(false)} />;
  if (sso && auth.ssoOnly && !recovering)
    return (
      <div className="flex flex-col gap-4">
        {problem && (
          <p role="alert" className="rounded-md bg-bad-soft px-3 py-2 text-sm text-bad">
            {problem}
          </p>
        )}
        <SingleSignOn beside={was !== undefined} onDone={onDone} />
        <button type="button" className="h-6 text-xs text-fg-2 underline" onClick={() => setRecovering(true)}>
          {t.loginPolicy.recover}
        </button>
      </div>
    );
  return (
    <form
      className="flex flex-col gap-4"
      onSubmit={(event) => {
        event.preventDefault();
        void submit(password);
      }}
    >
      {sso && <SingleSignOn beside={was !== undefined} onDone={onDone} />}
      {sso && (
        <p className="flex items-center gap-3 text-xs text-fg-2 before:h-px before:flex-1 before:bg-line after:h-px after:flex-1 after:bg-line">
          {t.login.orLocal}
        </p>
      )}
      <Field label={t.login.user}>
        {(props) => (
          <Input
            {...props}
            required
            autoFocus={!name && !sso}
            autoComplete="username"
            autoCapitalize="none"
            value={username}
            onChange={(event) => setUsername(event.target.value)}
          />
        )}
      </Field>
      <Field label={t.login.password}>
        {(props) => (
          <Password
            {...props}
            required
            autoFocus={Boolean(name)}
            autoComplete="current-password"
            value={password}
            onChange={(event) => setPassword(event.target.value)}
          />
        )}
      </Field>
      {(problem || left > 0) && (
        <p role="alert" className="rounded-md bg-bad-soft px-3 py-2 text-sm text-bad">
          {left > 0 ? t.login.wait(left) : problem}
        </p>
      )}
      <Button look={sso ? 'plain' : 'primary'} type="submit" busy={busy} disabled={left > 0} onClick={() => undefined} className="h-9 w-full">
        {t.login.logIn}
      </Button>
    </form>
  );
}

export function LoginPage({ onDone }: { onDone: (me: Me) => void }) {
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
export function SetupForm({ onDone }: { onDone: (me: Me) => void }) {
  const t = useT();
  const has = useServer();
  const { hint, weak } = usePasswordRules();
  const suggested = has.auth.setupUser ?? reservedName;
  const [username, setUsername] = useState(suggested);
  const [password, setPassword] = useState('');
  const [again, setAgain] = useState('');
  const [code, setCode] = useState('');
  const [needsCode, setNeedsCode] = useState(!has.auth.setupHere);
  const [invented, setInvented] = useState('');
  const [stored, setStored] = useState(false);
  const [problem, setProblem] = useState('');
  const [busy, setBusy] = useState(false);
  const reservedWarning = suggested === reservedName ? has.auth.setupReplaces && t.login.setupReplaces : t.login.setupOverwrites;
  const warning = username === reservedName && reservedWarning;
  const why =
    (!username.trim() && t.login.userMissing) ||
    weak(password) ||
    (password !== again && t.login.differ) ||
    (invented && !stored && t.login.storeFirst) ||
    (needsCode && !code && t.login.codeMissing);
  const submit = async () => {
    if (why || busy) return;
    setBusy(true);
    try {
      onDone(await setUp(username.trim(), password, code));
    } catch (error) {
      if (error instanceof ApiError && error.key === 'setup') setNeedsCode(true); // the name belongs to an existing user
      setProblem(errorText(error));
    } finally {
      setBusy(false);
    }
  };
  const generate = () => {
    const text = invent();
    setInvented(text);
    setPassword(text);
    setAgain(text);
    setStored(false);
  };
  return (
    <form
      className="flex flex-col gap-4"
      onSubmit={(event) => {
        event.preventDefault();
        void submit();
      }}
    >
      {has.auth.closes && <ClosingNotice />}
      <Field label={t.login.user} hint={suggested !== reservedName && !warning ? t.login.setupKeeps : undefined}>
        {(props) => <Input {...props} autoComplete="username" autoCapitalize="none" value={username} onChange={(event) => setUsername(event.target.value)} />}
      </Field>
      {warning && <p className="rounded-md bg-warn-soft px-3 py-2 text-sm text-warn">{warning}</p>}
      <Field label={t.login.next} hint={hint}>
        {(props) => (
          <Password
            {...props}
            autoComplete="new-password"
            value={password}
            onChange={(event) => {
              setPassword(event.target.value);
              setInvented('');
            }}
          />
        )}
      </Field>
      <Field label={t.login.again} error={again !== '' && password !== again && t.login.differ}>
        {(props) => <Password {...props} autoComplete="new-password" value={again} onChange={(event) => setAgain(event.target.value)} />}
      </Field>
      {needsCode && (
        <Field label={t.login.code} hint={t.login.codeText}>
          {(props) => <Input {...props} value={code} onChange={(event) => setCode(event.target.value)} />}
        </Field>
      )}
      {invented ? (
        <div className="flex flex-col gap-2 rounded-lg bg-sunken p-3">
          <div className="flex items-center justify-between gap-2">
            <code className="font-mono text-sm break-all select-all">{invented}</code>
            <CopyButton text={invented} />
          </div>
          <Checkbox checked={stored} onChange={setStored} label={t.login.stored} />
        </div>
      ) : (
        <Button onClick={generate}>{t.login.generate}</Button>
      )}
      {problem && (
        <p role="alert" className="rounded-md bg-bad-soft px-3 py-2 text-sm text-bad">
          {problem}
        </p>
      )}
      <Button look="primary" type="submit" busy={busy} why={why} onClick={() => undefined} className="h-9 w-full">
        {t.login.create}
      </Button>
    </form>
  );
}

function SetupPage({ onDone }: { onDone: (me: Me) => void }) {
  const t = useT();
  return (
    <Entrance title={t.login.setup} text={t.login.setupText}>
      <SetupForm onDone={onDone} />
    </Entrance>
  );
}
