import { Link, useParams } from '@tanstack/react-router';
import { mayGlobal, ownsSome, useMe } from '../../app/server';
import { useT } from '../../i18n';
import { linkLook } from '../../ui/link';
import { PageHead } from '../../ui/page';
import { PermissionsTab } from './permissions';
import { RoleLinks } from './rolelinks';
import { RolesTab } from './roles';
import { SessionsTab } from './sessions';
import { TokensTab } from './tokens';
import { UsersTab } from './users';

/** The tabs for the users, roles and permissions behind teams, and for sessions and tokens. */
export function AccessPage() {
  const t = useT();
  const me = useMe();
  const { name } = useParams({ strict: false }) as { name?: string };
  const all = [
    { key: 'users', View: UsersTab, shown: mayGlobal(me, 'users', 'r') },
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
  return (
    <>
      <PageHead crumbs={crumbs} title={t.nav.places[key]} text={key === 'tokens' ? t.tokens.text : key === 'sessions' ? undefined : t.access.text} />
      <View />
      {underTeams && <RoleLinks />}
    </>
  );
}
