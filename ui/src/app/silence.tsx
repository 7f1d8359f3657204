import { useQueryClient } from '@tanstack/react-query';
import { Unplug } from 'lucide-react';
import { useEffect, useState } from 'react';
import { leaderKey, type Leadership } from '../api/cluster';
import { address } from '../api/http';
import { useT } from '../i18n';
import { useStore } from '../lib/store';
import { absolute } from '../lib/time';
import { Strip } from '../ui/states';
import { link } from './live';

const pause = 1500; // milliseconds between two questions whether it is there again
const patience = 2500; // milliseconds for an answer

const answers = () =>
  fetch(address('v3/console/health/liveness', {}), { signal: AbortSignal.timeout(patience), cache: 'no-store' }).then(
    () => true,
    () => false,
  );

// Since when the server of this page does not answer; 0 while it does. It is asked once the events break off.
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

/** This page as another node shows it: at its own port, or, where this one came by that of consoles, at the same. */
function at(node: string, self: string): string {
  const there = new URL(location.href);
  const to = new URL(`http://${node}`);
  there.hostname = to.hostname;
  if (!self || new URL(`http://${self}`).port === there.port) there.port = to.port;
  return there.href;
}

/** Says that the node that the browser is on does not answer, and which others there are. */
export function Silence() {
  const t = useT();
  const since = useSilence();
  const { self = '', others = [] } = useQueryClient().getQueryData<Leadership>(leaderKey) ?? {};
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
