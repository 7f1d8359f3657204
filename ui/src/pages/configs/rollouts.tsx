import { useQuery } from '@tanstack/react-query';
import { Link } from '@tanstack/react-router';
import type { ListenersRollout } from '../../api/generated';
import { rolloutsQuery } from '../../api/rollouts';
import { useNamespaceNames } from '../../app/namespace';
import { may, useMe, useServer } from '../../app/server';
import { useT } from '../../i18n';
import { settings } from '../../lib/settings';
import { useStore } from '../../lib/store';
import { linkLook } from '../../ui/link';
import { State } from '../../ui/status';
import { Time } from '../../ui/time';
import { audienceText } from './audience';
import { RolloutActions, RolloutShares } from './rolloutactions';

const configId = (one: ListenersRollout) => `${one.namespaceId} ${one.groupName} ${one.dataId}`;

/** Renders the running config rollouts as list items. An empty ns selects all namespaces. */
export function ConfigRollouts({ ns }: { ns: string }) {
  const t = useT();
  const nameOf = useNamespaceNames();
  const me = useMe();
  const { live } = useStore(settings);
  const enabled = useServer().modules.config && (!ns || may(me, ns, 'config', 'r'));
  // Poll, because no event reports that a listener has fetched the content.
  const { data } = useQuery({ ...rolloutsQuery(ns), enabled, refetchInterval: (query) => (live && query.state.data?.rollouts.length ? 5000 : false) });
  if (!data?.rollouts.length) return null;
  return (
    <>
      {data.rollouts.map((one) => (
        <li key={`${configId(one)} ${one.name}`} className="gutter py-2.5">
          <div className="mb-2 flex flex-wrap items-center justify-between gap-2">
            <div className="min-w-0 flex-[1_1_14rem] text-sm wrap-anywhere">
              <Link
                to="/ns/$ns/configs/$group/$name"
                params={{ ns: one.namespaceId, group: one.groupName, name: one.dataId }}
                search={{ tab: 'gray' }}
                className={`font-medium ${linkLook}`}
              >
                {one.dataId}
              </Link>
              {(one.state === 'failing' || one.state === 'held') && (
                <State level={one.state === 'held' ? 'warn' : 'bad'} className="ml-3">
                  {t.guard.rolloutStates[one.state]}
                </State>
              )}
              <div className="text-xs text-fg-2">
                {!ns && `${nameOf(one.namespaceId)} · `}
                {t.rollouts.goesTo(audienceText(t, one))} · <Time at={one.modified} />
              </div>
            </div>
            <RolloutActions rollout={one} />
          </div>
          <RolloutShares rollout={one} alone={!data.rollouts.some((other) => other !== one && configId(other) === configId(one))} />
        </li>
      ))}
      {data.truncated && <li className="gutter py-2.5 text-sm text-fg-2">{t.rollouts.more}</li>}
    </>
  );
}
