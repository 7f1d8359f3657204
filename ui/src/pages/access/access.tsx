import { Link, useParams } from '@tanstack/react-router';
import { mayGlobal, ownsSome, useMe } from '../../app/server';
import { useT } from '../../i18n';
import { linkLook } from '../../ui/link';
import { PageHead } from '../../ui/page';
import { ApplicationAdvice } from './applicationlink';
import { ApplicationsTab } from './applications';
import { PermissionsTab } from './permissions';
import { RoleLinks } from './rolelinks';
import { RolesTab } from './roles';
import { SessionsTab } from './sessions';
import { TokensTab } from './tokens';
import { UsersTab } from './users';

/** The tabs for the users, roles and permissions behind teams, and for applications, sessions and tokens. */
export function AccessPage() {
  const t = useT();
  const me = useMe();
  const { name } = useParams({ strict: false }) as { name?: string };
  const all = [
    { key: 'users', View: UsersTab, shown: mayGlobal(me, 'users', 'r') },
    { key: 'applications', View: ApplicationsTab, shown: mayGlobal(me, 'users', 'r') },
    { key: 'roles', View: RolesTab, shown: mayGlobal(me, 'roles', 'r') },
    { key: 'permissions', View: PermissionsTab, shown: mayGlobal(me, 'permissions', 'r') },
    { key: 'sessions', View: SessionsTab, shown: me.loginRequired && Boolean(me.username) },
    { key: 'tokens', View: TokensTab, shown: me.loginRequired && Boolean(me.username) },
  ] as const;
  const views = all.filter((view) => view.shown);
  const { key, View } = views.find((view) => view.key === name) ?? views[0] ?? all[0];
  const underTeams = key === 'roles' || key === 'permissions';
  const crumbs = underTeams && ownsSome(me) && (
    <Link to="/teams" className={linkLook}>
      {t.teams.title}
    </Link>
  );
  const tokensText = (
    <>
      {t.tokens.text} <ApplicationAdvice />
    </>
  );
  const text = {
    users: t.access.text,
    roles: t.access.text,
    permissions: t.access.text,
    applications: t.applications.text,
    tokens: tokensText,
    sessions: undefined,
  }[key];
  return (
    <>
      <PageHead crumbs={crumbs} title={t.nav.places[key]} text={text} />
      <View />
      {underTeams && <RoleLinks />}
    </>
  );
}
