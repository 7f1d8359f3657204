import { ours, takeEarly } from '../early';
import { ApiError, Unreachable } from './errors';

export type Params = Record<string, string | number | boolean | undefined | null>;

/** Called when the session has expired. It resolves when the user has logged in again. */
let renew: (() => Promise<void>) | undefined;

export function onExpired(handler: () => Promise<void>): void {
  renew = handler;
}

function encode(params: Params): URLSearchParams {
  const out = new URLSearchParams();
  for (const [name, value] of Object.entries(params)) {
    if (value !== undefined && value !== null) out.set(name, String(value));
  }
  return out;
}

/** Returns the URL of an endpoint. The URL is relative to the page, so that any path prefix works. */
export function address(path: string, params: Params = {}): string {
  const query = encode(params).toString();
  return query ? `${path}?${query}` : path;
}

interface Call {
  method: 'GET' | 'POST' | 'PUT' | 'DELETE';
  path: string;
  query?: Params;
  form?: Params;
  body?: BodyInit;
  headers?: Record<string, string>;
  signal?: AbortSignal;
  /** If set, an authentication error does not prompt for a new login. */
  anonymous?: boolean;
  /** If set, the request continues after the page is closed. */
  keepalive?: boolean;
  /** Receives the server's warning about a successful call. */
  onWarning?: (text: string) => void;
}

function request(call: Call): RequestInit {
  const headers: Record<string, string> = { ...ours, ...call.headers };
  let body = call.body ?? null;
  if (call.form) body = encode(call.form);
  return { method: call.method, headers, body, credentials: 'same-origin', cache: 'no-store', signal: call.signal ?? null, keepalive: call.keepalive ?? false };
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}

function checked(call: Pick<Call, 'method' | 'path'>, status: number, text: string): unknown {
  const answer = parse(text);
  const failed = ApiError.from(call.method, call.path, status, answer);
  if (failed) throw failed;
  return answer;
}

async function once(call: Call): Promise<unknown> {
  let response: Response;
  try {
    const url = address(call.path, call.query);
    response = await ((call.method === 'GET' && takeEarly(url)) || fetch(url, request(call)));
  } catch (cause) {
    if (call.signal?.aborted) throw cause;
    throw new Unreachable(call.method, call.path);
  }
  const answer = checked(call, response.status, await response.text());
  const warning = call.onWarning && response.headers.get('Pharos-Warning');
  if (warning) call.onWarning?.(decodeURIComponent(warning));
  return answer;
}

// Calls run. If the session has expired, waits for a new login and retries once.
async function renewing<T>(run: () => Promise<T>): Promise<T> {
  try {
    return await run();
  } catch (error) {
    if (!renew || !(error instanceof ApiError) || !error.expired) throw error;
    await renew();
    return run();
  }
}

/** Sends a request and returns the whole response body. If the session has expired, it retries once after a new login. */
export const send = (call: Call): Promise<unknown> => (call.anonymous ? once(call) : renewing(() => once(call)));

async function data<T>(call: Call): Promise<T> {
  const answer = await send((call.form ?? call.query)?.propose ? { ...call, path: `${call.path}/propose` } : call);
  return (answer as { data: T }).data;
}

export const get = <T>(path: string, query?: Params, signal?: AbortSignal) =>
  data<T>({ method: 'GET', path, ...(query ? { query } : {}), ...(signal ? { signal } : {}) });

export const post = <T>(path: string, form: Params, more: Partial<Call> = {}) => data<T>({ method: 'POST', path, form, ...more });

/** The progress of a long request: first the bytes uploaded, then the items that the server has processed. */
export interface Step {
  kind: 'upload' | 'work';
  done: number;
  of: number;
}

// The last line of the body is the result. Earlier lines report progress.
const lines = (text: string) => text.trimEnd().split('\n');

function stepOf(line: string): Step | undefined {
  const said = parse(line) as Partial<Step> | null;
  return said && typeof said === 'object' && typeof said.done === 'number' && typeof said.of === 'number'
    ? { kind: 'work', done: said.done, of: said.of }
    : undefined;
}

function upload(path: string, body: FormData, query: Params, tell: (step: Step) => void): Promise<unknown> {
  return new Promise((done, fail) => {
    const call = { method: 'POST', path } as const;
    const request = new XMLHttpRequest();
    request.open('POST', address(path, query));
    for (const [name, value] of Object.entries(ours)) request.setRequestHeader(name, value);
    request.upload.onloadstart = ({ total }) => tell({ kind: 'upload', done: 0, of: total });
    request.upload.onprogress = ({ loaded, total }) => tell({ kind: 'upload', done: loaded, of: total });
    request.onprogress = () => {
      const step =
        request.status === 200 &&
        lines(request.responseText)
          .map(stepOf)
          .findLast((one) => one !== undefined);
      if (step) tell(step);
    };
    request.onerror = () => fail(new Unreachable(call.method, path));
    request.onload = () => {
      try {
        done((checked(call, request.status, lines(request.responseText).at(-1) ?? '') as { data: unknown }).data);
      } catch (error) {
        fail(error);
      }
    };
    request.send(body);
  });
}

/** Uploads a file and reports progress to the callback. */
export const postFile = <T>(path: string, body: FormData, query: Params, tell: (step: Step) => void): Promise<T> =>
  renewing(() => upload(path, body, query, tell)) as Promise<T>;

async function fetchFile(path: string): Promise<File> {
  const call = { method: 'GET', path } as const;
  const response = await fetch(path, request(call)).catch(() => Promise.reject(new Unreachable(call.method, path)));
  if (!response.ok) checked(call, response.status, await response.text());
  const name = /filename="?([^";]+)/.exec(response.headers.get('Content-Disposition') ?? '')?.[1];
  const content = await response.blob();
  return new File([content], name ?? '', { type: content.type });
}

/** Downloads a file. Unlike a plain link, it detects errors and prompts for a login when needed. */
export const getFile = (path: string): Promise<File> => renewing(() => fetchFile(path));

export const put = <T>(path: string, form: Params) => data<T>({ method: 'PUT', path, form });

export const del = <T>(path: string, query: Params) => data<T>({ method: 'DELETE', path, query });
