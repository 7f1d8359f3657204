import { useQuery } from '@tanstack/react-query';
import { accessKeys } from '../../api/access';
import { addPermission, applicationUseQuery } from '../../api/applications';
import type { AuthNeed } from '../../api/generated';
import { useAction } from '../../app/mutate';
import { useT } from '../../i18n';
import { Button } from '../../ui/button';
import { Loaded, Strip } from '../../ui/states';
import { Badge } from '../../ui/status';
import { Time } from '../../ui/time';
import { lineOf, PermissionText } from './scope';

const refetchInterval = 10_000;

/** Returns what an application has used, and which of its permissions it has not. */
export const useApplicationUse = (name: string) => useQuery({ ...applicationUseQuery(name), refetchInterval, staleTime: 0 });

function NeedRow({ name, need, why }: { name: string; need: AuthNeed; why: string | false }) {
  const words = useT().applications.uses;
  const line = lineOf(need);
  const grant = useAction({ run: () => addPermission(name, need), done: words.granted(line), stale: [accessKeys.all] });
  return (
    <li className="flex items-center gap-2">
      <div className="min-w-0 flex-1">
        <PermissionText permission={need} />
        <span className="block text-xs text-fg-2">
          {!need.granted && <Badge level={need.denied ? 'bad' : 'warn'}>{need.denied ? words.denied : words.observed}</Badge>}{' '}
          {need.management && <Badge>{words.management}</Badge>} <Time at={need.lastUsed} />
        </span>
      </div>
      {!need.granted && (
        <Button writes why={why || (need.adminOnly && words.adminOnly)} busy={grant.isPending} aria-label={words.grantOne(line)} onClick={() => grant.mutate()}>
          {words.grant}
        </Button>
      )}
    </li>
  );
}

function Needs({ title, needs, ...row }: { title: string; needs: AuthNeed[]; name: string; why: string | false }) {
  return (
    <section aria-label={title}>
      <h3 className="text-sm font-medium">{title}</h3>
      <ul className="flex flex-col gap-1.5 py-1 text-sm">
        {needs.map((need) => (
          <NeedRow key={lineOf(need)} need={need} {...row} />
        ))}
      </ul>
    </section>
  );
}

/** Lists the permissions that an application lacks, each with a button to grant it, and those that it uses. */
export function ApplicationUse({ name, why }: { name: string; why: string | false }) {
  const words = useT().applications.uses;
  return (
    <Loaded query={useApplicationUse(name)}>
      {({ needs, incomplete }) => {
        const lacking = needs.filter((need) => !need.granted);
        const used = needs.filter((need) => need.granted);
        return (
          <>
            {lacking.length > 0 && <Needs title={words.lacking} needs={lacking} name={name} why={why} />}
            {used.length > 0 && <Needs title={words.used} needs={used} name={name} why={why} />}
            {!needs.length && <p className="text-sm text-fg-2">{words.none}</p>}
            {incomplete && <Strip>{words.incomplete}</Strip>}
          </>
        );
      }}
    </Loaded>
  );
}
