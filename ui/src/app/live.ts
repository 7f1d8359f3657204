import type { QueryClient } from '@tanstack/react-query';
import type { AccountsEventsAt } from '../api/generated';
import type { Tick } from '../api/overview';
import { requireSession } from '../api/session';
import { settings } from '../lib/settings';
import { createStore } from '../lib/store';
import { createHub, type Link, type Message } from './hub';
import { leaving, server } from './server';

/** The state of the live update connection. */
export const link = createStore<Link | 'paused'>('connecting');
export const outdated = createStore(false);
/** The node that sends the live updates, or an empty string without a stream. */
export const streamNode = createStore('');
export const lastTick = createStore<Tick | undefined>(undefined);

const root = () => new URL('v3/console/ext', document.baseURI.split('#')[0]).href;

// Returns the query keys that a topic invalidates.
function keysOf(topic: string): string[][] {
  const [area = '', ...rest] = topic.split('/').map(decodeURIComponent);
  const ns = rest[0] ?? '';
  switch (area) {
    case 'nodes':
      return [['cluster'], ['leader'], ['overview'], ['marks']];
    case 'configs':
      return [['configs', ns], ['configs', ''], ['recycle', ns], ['recycle', ''], ['overview'], ['marks']];
    case 'services':
      return [['services', ns], ['services', ''], ['instances', ns], ['instances', ''], ['clients', ns], ['clients', ''], ['topology', ns], ['overview']];
    case 'service':
      return [
        ['service', ...rest],
        ['instances', ns],
        ['instances', ''],
      ];
    case 'alarms':
    case 'drafts':
      return [[area], ['pending'], ['overview']];
    case 'metrics':
      return [];
    default:
      return [[area, ...rest]];
  }
}

// The last known event position: initially from before the page loaded any data, then advanced by each event. If a
// stream starts at a later position, events were missed.
let heard: AccountsEventsAt | undefined;

function greeted({ uiBuild, node, epoch, seq }: Extract<Message, { kind: 'hello' }>, client: QueryClient): void {
  streamNode.set(node);
  if (uiBuild && server.get()?.uiBuild && uiBuild !== server.get()?.uiBuild) outdated.set(true);
  const missed = heard !== undefined && (heard.epoch !== epoch || heard.seq < seq);
  heard = { epoch, seq };
  if (missed && settings.get().live) void client.invalidateQueries();
}

// A stream ends when the cookie that opened it reaches the idle timeout, even if activity has since renewed the cookie.
async function resume(): Promise<void> {
  await requireSession().catch(() => undefined);
  reconnect();
}

function onMessage(message: Message, client: QueryClient): void {
  switch (message.kind) {
    case 'link':
      link.set(settings.get().live ? message.link : 'paused');
      if (message.link === 'polling') streamNode.set('');
      if (message.link === 'ended' && server.get()?.auth.idleSeconds && !leaving.get()) void resume();
      break;
    case 'hello':
      greeted(message, client);
      break;
    case 'invalidate':
      if (heard) heard.seq = message.seq;
      if (!settings.get().live) break;
      if (message.topics.includes('*')) void client.invalidateQueries();
      else message.topics.flatMap(keysOf).forEach((queryKey) => void client.invalidateQueries({ queryKey }));
      break;
    case 'tick':
      if (settings.get().live) lastTick.set({ node: streamNode.get(), t: message.t, values: message.values });
  }
}

type Send = (kind: 'start' | 'here' | 'restart' | 'leave') => void;

function throughWorker(receive: (message: Message) => void): Send {
  const worker = new SharedWorker(new URL('../worker/live.shared.ts', import.meta.url), { type: 'module', name: 'pharos-live' });
  worker.port.onmessage = (event: MessageEvent<Message>) => receive(event.data);
  const send: Send = (kind) => worker.port.postMessage({ kind, root: root() });
  setInterval(() => send('here'), 10_000);
  addEventListener('pagehide', () => send('leave'));
  addEventListener('pageshow', (event) => event.persisted && send('start'));
  return send;
}

function inPage(receive: (message: Message) => void): Send {
  const hub = createHub(root(), receive);
  return (kind) => {
    if (kind === 'restart' || kind === 'leave') hub.stop();
    if (kind !== 'leave') hub.start();
  };
}

let send: Send | undefined;

/** Reopens the stream of all tabs with the current session cookie. */
export function reconnect(): void {
  send?.('restart');
}

/** Stops live updates, before the session ends. */
export function goSilent(): void {
  send?.('leave');
}

/** Starts live updates from an event position. After a new login, it restarts them as the new user. */
export function goLive(client: QueryClient, since: AccountsEventsAt): void {
  heard = { ...since };
  if (send) {
    send('restart');
    return;
  }
  const receive = (message: Message) => onMessage(message, client);
  send = 'SharedWorker' in window ? throughWorker(receive) : inPage(receive);
  send('start');
  let live = settings.get().live;
  settings.subscribe(() => {
    if (settings.get().live === live) return;
    live = settings.get().live;
    link.set(live ? 'connecting' : 'paused');
    if (live) {
      send?.('start');
      void client.invalidateQueries();
    }
  });
}
