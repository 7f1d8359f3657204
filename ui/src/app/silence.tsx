import { useQueryClient } from '@tanstack/react-query';
import { Unplug } from 'lucide-react';
import { useEffect, useState } from 'react';
import { leaderKey } from '../api/cluster';
import type { LiveLeader } from '../api/generated';
import { address } from '../api/http';
import { useT } from '../i18n';
import { useStore } from '../lib/store';
import { absolute } from '../lib/time';
import { Strip } from '../ui/states';
import { link } from './live';

const pause = 1500; // milliseconds between probes of an unreachable server
const patience = 2500; // probe timeout in milliseconds

const answers = () =>
  fetch(address('v3/console/health/liveness', {}), { signal: AbortSignal.timeout(patience), cache: 'no-store' }).then(
    () => true,
    () => false,
  );

// Returns the time since which the server has been unreachable, or 0. Probing starts when the event stream
// disconnects.
function useSilence(): number {
  const lost = useStore(link) === 'connecting';
  const [since, setSince] = useState(0);
  useEffect(() => {
    if (!lost) {
      setSince(0);
      return undefined;
    }
    const began = Date.now();
    let over = false;
    let timer: ReturnType<typeof setTimeout>;
    const ask = async () => {
      const there = await answers();
      if (over) return;
      setSince((before) => (there ? 0 : before || began));
      timer = setTimeout(() => void ask(), pause);
    };
    void ask();
    return () => {
      over = true;
      clearTimeout(timer);
    };
  }, [lost]);
  return since;
}

/**
 * Returns this page's URL on another node. It uses that node's port, unless this page was loaded from the dedicated
 * console port.
 */
function at(node: string, self: string): string {
  const there = new URL(location.href);
  const to = new URL(`http://${node}`);
  there.hostname = to.hostname;
  if (!self || new URL(`http://${self}`).port === there.port) there.port = to.port;
  return there.href;
}

/** Reports that the node serving the console is unreachable, and lists the other nodes. */
export function Silence() {
  const t = useT();
  const since = useSilence();
  const { self = '', others = [] } = useQueryClient().getQueryData<LiveLeader>(leaderKey) ?? {};
  if (!since) return null;
  return (
    <div role="alert">
      <Strip tone="bad" icon={Unplug}>
        {t.states.silent(location.host, absolute(since))}
        {others.length > 0 && (
          <>
            {' '}
            {t.states.others}{' '}
            {others.map((node, i) => (
              <span key={node}>
                {i > 0 && ', '}
                <a href={at(node, self)} className="font-medium underline">
                  {node}
                </a>
              </span>
            ))}
          </>
        )}
      </Strip>
    </div>
  );
}
