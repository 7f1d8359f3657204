import { useQuery } from '@tanstack/react-query';
import { runningClientsQuery } from '../../api/applications';
import { useMe } from '../../app/server';
import { useT } from '../../i18n';
import { errorText } from '../../i18n/errors';
import { Strip } from '../../ui/states';
import { ApplicationLink } from './applicationlink';
import { ClientList, UnreachableNodes } from './clients';
import { RemainingTokens } from './validtokens';

/** Names the running clients that a new password would cut off, and the tokens that it would leave valid. */
export function PasswordImpact({ user }: { user: string }) {
  const words = useT().applications;
  const me = useMe();
  const { data, error } = useQuery({ ...runningClientsQuery(user), enabled: me.admin || user === me.username, refetchInterval: 10_000, staleTime: 0 });
  return (
    <>
      {data?.application && (
        <Strip tone="info" action={<ApplicationLink name={user}>{words.open}</ApplicationLink>}>
          {words.rotateInstead(user)}
        </Strip>
      )}
      {data && data.items.length > 0 && (
        <div className="flex flex-col gap-2 rounded-lg bg-warn-soft p-3 text-sm">
          <p className="font-medium">{words.passwordCutsOff}</p>
          <ClientList clients={data.items} />
          {!data.application && <p>{user === me.username ? words.moveClientsFirst : words.adoptFirst}</p>}
        </div>
      )}
      <UnreachableNodes nodes={data?.unreachable} />
      {error && <Strip>{words.clientsUnknown(errorText(error))}</Strip>}
      <RemainingTokens user={user} />
    </>
  );
}
