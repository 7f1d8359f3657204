// The live update stream. It runs in a shared worker, because browsers allow only six connections per host and each
// tab would otherwise use one. Without shared workers, it runs in the page.
export type Link = 'connecting' | 'live' | 'polling' | 'ended';

export type Message =
  | { kind: 'link'; link: Link }
  | { kind: 'hello'; uiBuild: string; node: string; epoch: string; seq: number }
  | { kind: 'invalidate'; topics: string[]; seq: number }
  | { kind: 'tick'; t: number; values: Record<string, number> };

export interface Hub {
  start(): void;
  stop(): void;
}

const silence = 5000; // milliseconds to wait for "hello" before falling back to polling
const pause = 3000; // milliseconds before retrying a failed poll or a rejected stream
const refusals = 3; // stream rejections before falling back to polling

export function createHub(root: string, emit: (message: Message) => void): Hub {
  let source: EventSource | undefined;
  let timer: ReturnType<typeof setTimeout> | undefined;
  let poll: AbortController | undefined;
  let epoch = '';
  let seq = 0;
  let refused = 0;

  const hello = (text: string) => {
    clearTimeout(timer);
    refused = 0;
    const { uiBuild, node, ...at } = JSON.parse(text) as { epoch: string; seq: number; uiBuild: string; node: string };
    ({ epoch, seq } = at);
    emit({ kind: 'hello', uiBuild, node, epoch, seq });
    emit({ kind: 'link', link: 'live' });
  };

  const changed = (text: string) => {
    const said = JSON.parse(text) as { seq: number; topics: string[] };
    seq = said.seq;
    emit({ kind: 'invalidate', topics: said.topics, seq });
  };

  const stop = () => {
    clearTimeout(timer);
    source?.close();
    poll?.abort();
    source = undefined;
    poll = undefined;
  };

  const bye = (text: string) => {
    const { reason } = JSON.parse(text) as { reason: string };
    if (reason !== 'login') return; // after a shutdown, the browser reconnects automatically
    stop();
    emit({ kind: 'link', link: 'ended' });
  };

  const longPoll = async () => {
    source?.close();
    const control = new AbortController();
    poll = control;
    while (!control.signal.aborted) {
      try {
        const answer = await fetch(`${root}/changes?epoch=${encodeURIComponent(epoch)}&seq=${seq}&wait=25`, {
          headers: { 'X-Console': '1' },
          signal: control.signal,
        });
        if (!answer.ok) throw new Error(String(answer.status));
        const { data } = (await answer.json()) as { data: { epoch: string; seq: number; topics: string[]; reset: boolean } };
        emit({ kind: 'link', link: 'polling' });
        ({ epoch, seq } = data);
        if (data.reset) emit({ kind: 'invalidate', topics: ['*'], seq });
        else if (data.topics?.length) emit({ kind: 'invalidate', topics: data.topics, seq });
      } catch {
        if (control.signal.aborted) return;
        emit({ kind: 'link', link: 'connecting' });
        await new Promise((done) => setTimeout(done, pause));
      }
    }
  };

  // The browser reconnects automatically when a stream breaks, but not after an error response, such as one from a
  // starting server or its proxy.
  const lost = () => {
    emit({ kind: 'link', link: 'connecting' });
    if (source?.readyState !== EventSource.CLOSED) return;
    clearTimeout(timer);
    source = undefined;
    timer = setTimeout(() => (++refused < refusals ? start() : void longPoll()), pause);
  };

  const start = () => {
    if (source || poll) return;
    clearTimeout(timer);
    emit({ kind: 'link', link: 'connecting' });
    source = new EventSource(`${root}/events`);
    source.addEventListener('hello', (event) => hello((event as MessageEvent<string>).data));
    source.addEventListener('invalidate', (event) => changed((event as MessageEvent<string>).data));
    source.addEventListener('tick', (event) =>
      emit({ kind: 'tick', ...(JSON.parse((event as MessageEvent<string>).data) as { t: number; values: Record<string, number> }) }),
    );
    source.addEventListener('bye', (event) => bye((event as MessageEvent<string>).data));
    source.onerror = lost;
    timer = setTimeout(() => void longPoll(), silence);
  };

  return { start, stop };
}
