import { Wrench } from 'lucide-react';
import type { ConfigName } from '../../api/config';
import type { ConfigsRolloutOne, RolloutRecovery, ServiceEffect } from '../../api/generated';
import { checkRepair, halt, repair, rolloutQuery, staleAfter } from '../../api/rollouts';
import { useAction } from '../../app/mutate';
import { texts, useT } from '../../i18n';
import { Button } from '../../ui/button';
import { Strip } from '../../ui/states';
import { complain, say } from '../../ui/toast';

export const hasJavaClients = (status: ConfigsRolloutOne | undefined) => Boolean(status?.clients.some((one) => one.agent.includes('Java')));

/** Reports whether a config's type or extension names a format that the server can repair. */
export const hasRepairableFormat = (type: string | null | undefined, dataId: string) =>
  [type, dataId].some((text) => /(^|\.)(ya?ml|properties|json)$/i.test(text ?? ''));

async function isRepairable(at: ConfigName): Promise<boolean> {
  const status = await rolloutQuery(at).queryFn();
  return (status.truncated || hasJavaClients(status)) && (await checkRepair(at)).clients > 0;
}

/** Offers a repair after a write that returned the Java clients of configs to earlier content, unless they need a restart. */
export async function offerRepair(effects: ServiceEffect[]): Promise<void> {
  const found = new Map<string, ConfigName>();
  for (const { kind, action, type, clients, warnings, namespaceId: ns = '', groupName: group = '', name: dataId } of effects) {
    if (warnings?.some(({ key }) => key === 'removed_keys')) continue; // a repair does not reset these keys
    if (kind !== 'config' || action === 'delete' || !clients?.affected || !hasRepairableFormat(type, dataId)) continue;
    const at = { ns, group, dataId };
    if (await isRepairable(at).catch(() => false)) found.set(JSON.stringify(at), at); // the check fails if a repair is impossible
  }
  const t = texts().repair;
  const run = () => void Promise.all([...found.values()].map(repair)).then(() => say(t.sent), complain);
  if (found.size) say(t.offer, { label: t.action, run });
}

interface Props {
  at: ConfigName;
  /** The reason why the user cannot change the config. */
  why: string | false;
}

/** Offers the repair at any later time, such as after a restore that required approval. */
export function RepairOffer({ at, why }: Props) {
  const t = useT().repair;
  const action = useAction({ run: () => repair(at), done: t.sent });
  return (
    <div className="flex flex-wrap items-center gap-3 text-sm text-fg-2">
      <p className="flex-[1_1_14rem]">{t.offer}</p>
      <Button writes icon={Wrench} why={why} busy={action.isPending} onClick={() => action.mutate()}>
        {t.action}
      </Button>
    </div>
  );
}

/** Names the canaries that still fail after a rollback. */
export function RecoveryStrip({ at, why, recovery }: Props & { recovery: RolloutRecovery }) {
  const t = useT().repair;
  const action = useAction({ run: () => halt(at), done: t.stopped, stale: staleAfter(at) });
  return (
    <Strip
      tone="bad"
      action={
        <Button writes why={why} busy={action.isPending} onClick={() => action.mutate()}>
          {t.stop}
        </Button>
      }
    >
      <strong className="block font-semibold">{t.unrecovered(recovery.addresses)}</strong>
      {t.advice[recovery.repair ?? 'pending']}
    </Strip>
  );
}
