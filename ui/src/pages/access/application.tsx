import { useQuery } from '@tanstack/react-query';
import { Link } from '@tanstack/react-router';
import { applicationQuery } from '../../api/applications';
import { ApiError } from '../../api/errors';
import type { AuthApplication, AuthPasswordState } from '../../api/generated';
import type { Dictionary } from '../../i18n/dictionary';
import { useT } from '../../i18n';
import { Button } from '../../ui/button';
import { Dialog } from '../../ui/dialog';
import { linkLook } from '../../ui/link';
import { Failure, Loaded, Strip } from '../../ui/states';
import { Badge } from '../../ui/status';
import { Time } from '../../ui/time';
import { ApplicationUse, useApplicationUse } from './applicationuse';
import { ClientList, UnreachableNodes } from './clients';
import { lineOf, PermissionText } from './scope';

export type Action = keyof Dictionary['applications']['actions'];

/** Returns the actions that an application allows in its current state, except its deletion. */
export const actionsOf = ({ current, previous }: AuthApplication): Action[] =>
  previous ? ['edit', 'cancel', 'finish'] : current ? ['edit', 'rotate'] : ['edit'];

export function ApplicationBadges({ application }: { application: AuthApplication }) {
  const t = useT();
  return (
    <>
      {application.previous && <Badge level="info">{t.applications.rotating}</Badge>} {application.disabled && <Badge level="warn">{t.access.disabled}</Badge>}
    </>
  );
}

/** Lists the first permissions of an application, and its other roles. It marks the permissions whose lines are in unused. */
export function Permissions({
  application: { permissions, roles },
  limit = Infinity,
  unused,
}: {
  application: AuthApplication;
  limit?: number;
  unused?: Set<string>;
}) {
  const words = useT().applications;
  if (!permissions.length && !roles.length) return <span className="text-sm text-fg-2">{words.noPermissions}</span>;
  return (
    <ul className="py-1 text-sm">
      {permissions.slice(0, limit).map((permission) => (
        <li key={lineOf(permission)}>
          <PermissionText permission={permission} /> {unused?.has(lineOf(permission)) && <Badge>{words.uses.unused}</Badge>}
        </li>
      ))}
      {permissions.length > limit && <li className="text-xs text-fg-2">{words.more(permissions.length - limit)}</li>}
      {roles.map((role) => (
        <li key={role} className="wrap-anywhere">
          <Link to="/access/$name" params={{ name: 'permissions' }} search={{ q: role }} className={linkLook}>
            {words.role(role)}
          </Link>
        </li>
      ))}
    </ul>
  );
}

function Password({ title, state }: { title: string; state: AuthPasswordState }) {
  const words = useT().applications;
  return (
    <section aria-label={title} className="flex flex-col gap-2 rounded-lg border border-line p-3">
      <div className="flex flex-wrap items-baseline justify-between gap-x-3">
        <h3 className="text-sm font-medium">{title}</h3>
        <span className="text-xs text-fg-2">
          {state.lastUsed ? (
            <>
              {words.lastUsed} <Time at={state.lastUsed} />
            </>
          ) : (
            words.unused
          )}
        </span>
      </div>
      {state.token && <p className="text-xs text-fg-2">{words.formerToken}</p>}
      {state.clients.length > 0 && <ClientList clients={state.clients} states />}
    </section>
  );
}

interface Props {
  name: string;
  /** The reason why the user cannot change applications. */
  why: string | false;
  onAction: (action: Action, application: AuthApplication) => void;
  onClose: () => void;
}

/** Shows an application's permissions, what it uses, and the clients of each password. */
export function ApplicationDetails({ name, why, onAction, onClose }: Props) {
  const t = useT();
  const words = t.applications;
  const query = useQuery({ ...applicationQuery(name), refetchInterval: 10_000, staleTime: 0 });
  const { data: use } = useApplicationUse(name);
  const unused = new Set(use && !use.incomplete && !use.unreachable.length ? use.unused.map(lineOf) : []);
  const isGone = query.error instanceof ApiError && (query.error.missing || query.error.key === 'not_application');
  const application = isGone ? undefined : query.data;
  const buttons =
    application &&
    actionsOf(application).map((action) => (
      <Button key={action} writes why={why} look={action === 'finish' ? 'primary' : 'plain'} onClick={() => onAction(action, application)}>
        {words.actions[action]}
      </Button>
    ));
  if (isGone)
    return (
      <Dialog open size="medium" onClose={onClose} title={words.title(name)}>
        <Failure error={query.error} />
      </Dialog>
    );
  return (
    <Dialog open size="medium" onClose={onClose} title={words.title(name)} footer={buttons}>
      <Loaded query={query}>
        {(found) => (
          <>
            {found.disabled && <Strip>{words.disabled}</Strip>}
            <UnreachableNodes nodes={found.unreachable} />
            {found.previous && (
              <Strip tone="info">
                {words.rotationText}
                <span className="block text-xs text-fg-2">
                  {words.rotationStarted} <Time at={found.rotationStarted} />
                </span>
              </Strip>
            )}
            {found.current ? (
              <Password title={found.previous ? words.newPassword : words.password} state={found.current} />
            ) : (
              <p className="text-sm text-fg-2">{t.errorReasons.external_password!({})}</p>
            )}
            {found.previous && <Password title={words.previousPassword} state={found.previous} />}
            <div>
              <h3 className="text-sm font-medium">{t.access.permissions}</h3>
              <Permissions application={found} unused={unused} />
            </div>
            <ApplicationUse name={name} why={why} />
          </>
        )}
      </Loaded>
    </Dialog>
  );
}
