import { Link } from '@tanstack/react-router';
import { mayGlobal, useMe } from '../../app/server';
import { useT } from '../../i18n';
import { linkLook } from '../../ui/link';

/** Links to the roles and permissions that teams consist of. They have no tab of their own. */
export function RoleLinks() {
  const t = useT();
  const me = useMe();
  const names = (['roles', 'permissions'] as const).filter((name) => mayGlobal(me, name, 'r'));
  if (!names.length) return null;
  return (
    <p className="mt-3 flex flex-wrap gap-x-3 text-sm text-fg-2">
      {t.teams.advanced}
      {names.map((name) => (
        <Link key={name} to="/access/$name" params={{ name }} className={`${linkLook} underline`}>
          {t.nav.places[name]}
        </Link>
      ))}
    </p>
  );
}
