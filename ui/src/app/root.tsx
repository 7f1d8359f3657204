import { QueryClientProvider } from '@tanstack/react-query';
import { RouterProvider } from '@tanstack/react-router';
import { Tooltip } from 'radix-ui';
import { lazy, Suspense, useEffect, useState } from 'react';
import { ApiError } from '../api/errors';
import type { AccountsIdentity } from '../api/generated';
import { onCutOff, onExpired } from '../api/http';
import { getCapabilities, getMe } from '../api/session';
import { useT } from '../i18n';
import { useStore } from '../lib/store';
import { Dialog } from '../ui/dialog';
import { Failure } from '../ui/states';
import { Toasts } from '../ui/toast';
import { reportActivity } from './activity';
import { client } from './client';
import { goLive } from './live';
import { LoginForm, LoginPage, SetupForm } from './login';
import { router } from './router';
import { beginWhere } from './namespace';
import { caller, leaving, seenIn, server } from './server';
import { announceLogin } from './sso';

async function whoIsIt(): Promise<AccountsIdentity | undefined> {
  try {
    return await getMe();
  } catch (error) {
    if (!(error instanceof ApiError) || !(error.expired || error.needsAdmin)) throw error;
    return undefined;
  }
}

async function findOut(): Promise<void> {
  const [has, me] = await Promise.all([getCapabilities(), whoIsIt()]);
  server.set(has);
  if (me) beginWhere(seenIn(me));
  caller.set(me);
  if (me) announceLogin();
}

function enter(me: AccountsIdentity): void {
  beginWhere(seenIn(me));
  caller.set(me);
  client.clear();
  void getCapabilities().then(server.set);
  goLive(client, me.events);
}

// Shows a login dialog over the page when the session expires. User input is preserved, and the failed requests are
// retried.
function Renewal() {
  const t = useT();
  const me = useStore(caller);
  const has = useStore(server);
  const [done, setDone] = useState<(() => void)[]>([]);
  useEffect(() => {
    onExpired(() => new Promise<void>((resolve) => setDone((waiting) => [...waiting, resolve])));
  }, []);
  useEffect(reportActivity, []);
  if (!done.length) return null;
  const finish = (user: AccountsIdentity) => {
    // With authorization off, only the credential endpoints use the session. For all others, the user remains
    // unauthenticated.
    const next = user.loginRequired ? user : (me ?? user);
    const other = next.username !== me?.username;
    if (other && me?.username) {
      // The open page and its waiting requests belong to the previous user.
      leaving.set(true);
      setTimeout(() => location.reload());
      return;
    }
    caller.set(next);
    void getCapabilities().then(server.set);
    goLive(client, next.events);
    setDone([]);
    done.forEach((resolve) => resolve());
    if (other) client.clear();
  };
  // If the console requires no login, no session has expired, and no user may exist yet.
  const open = me?.loginRequired === false;
  const first = open && has?.auth.setupNeeded;
  return (
    <Dialog
      open
      sticky
      onClose={() => location.reload()}
      title={first ? t.login.setup : open ? t.login.title : t.login.expired}
      description={open ? t.login.neededText : t.login.expiredText}
    >
      {first ? <SetupForm onDone={finish} /> : <LoginForm name={me?.username ?? ''} onDone={finish} />}
    </Dialog>
  );
}

const CutOffDialog = lazy(() => import('../pages/access/cutoff').then((page) => ({ default: page.CutOffDialog })));

// Asks whether to force a change of access that the server has refused, whichever page has sent it.
function CutOffQuestion() {
  const [waiting, setWaiting] = useState<{ refusal: ApiError; resolve: (force: boolean) => void }[]>([]);
  useEffect(() => {
    onCutOff((refusal) => new Promise<boolean>((resolve) => setWaiting((all) => [...all, { refusal, resolve }])));
  }, []);
  const [first] = waiting;
  if (!first) return null;
  const answer = (force: boolean) => {
    setWaiting((all) => all.filter((one) => one !== first));
    first.resolve(force);
  };
  return (
    <Suspense>
      <CutOffDialog refusal={first.refusal} onAnswer={answer} />
    </Suspense>
  );
}

function Inside() {
  const has = useStore(server);
  const me = useStore(caller);
  const gone = useStore(leaving);
  const [problem, setProblem] = useState<unknown>();
  const [round, setRound] = useState(0);
  useEffect(() => {
    setProblem(undefined);
    findOut().then(() => {
      const found = caller.get();
      if (found) goLive(client, found.events);
    }, setProblem);
  }, [round]);
  if (problem)
    return (
      <main>
        <Failure error={problem} onRetry={() => setRound(round + 1)} />
      </main>
    );
  if (!has || gone) return null;
  if (me) return <RouterProvider router={router} />;
  return <LoginPage onDone={enter} />;
}

export function Root() {
  return (
    <QueryClientProvider client={client}>
      <Tooltip.Provider>
        <Inside />
        <CutOffQuestion />
        <Renewal />
        <Toasts />
      </Tooltip.Provider>
    </QueryClientProvider>
  );
}
