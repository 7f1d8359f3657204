import { Link } from '@tanstack/react-router';
import { Crown, FlaskConical, RefreshCw, ShieldOff, X } from 'lucide-react';
import { useState } from 'react';
import { useT } from '../i18n';
import { useStore } from '../lib/store';
import { Button, IconButton } from '../ui/button';
import { Strip } from '../ui/states';
import { useLeader } from './leader';
import { outdated } from './live';
import { useMe, useServer } from './server';
import { Silence } from './silence';

const key = 'nc.noauth';

/** The global notice banners above every page. */
export function Strips({ onOverview }: { onOverview: boolean }) {
  const t = useT();
  const me = useMe();
  const has = useServer();
  const old = useStore(outdated);
  const refused = useLeader();
  const [hidden, setHidden] = useState(() => sessionStorage.getItem(key) === '1');
  const open = !me.loginRequired && !has.features.dev && !hidden && !onOverview; // the overview already lists this problem
  return (
    <div className="mb-4 flex flex-col gap-2 empty:hidden">
      {has.features.sampleData && (
        <Strip tone="info" icon={FlaskConical}>
          {t.states.sampleData}
        </Strip>
      )}
      <Silence />
      {refused !== 'none' && (
        <div role="alert">
          <Strip tone="bad" icon={Crown}>
            {t.states.leaderless[refused]}
          </Strip>
        </div>
      )}
      {old && (
        <Strip tone="info" icon={RefreshCw} action={<Button onClick={() => location.reload()}>{t.states.reload}</Button>}>
          {t.states.newConsole}
        </Strip>
      )}
      {open && (
        <Strip
          icon={ShieldOff}
          action={
            <span className="flex items-center gap-1">
              {has.auth.setupNeeded ? (
                <Link to="/settings" search={{ setup: '1' }} className="rounded-md px-2 py-1 font-medium underline">
                  {t.login.makeAdmin}
                </Link>
              ) : (
                <Link to="/cluster/doctor" className="rounded-md px-2 py-1 font-medium underline">
                  {t.states.remedy}
                </Link>
              )}
              <IconButton
                label={t.common.close}
                icon={X}
                onClick={() => {
                  sessionStorage.setItem(key, '1');
                  setHidden(true);
                }}
              />
            </span>
          }
        >
          {has.auth.localOnly ? t.states.localOnly : t.states.noAuth}
        </Strip>
      )}
    </div>
  );
}
