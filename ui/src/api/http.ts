import { ours, takeEarly } from '../early';
import { createStore } from '../lib/store';
import { ApiError, Interrupted, Unreachable } from './errors';
import type { Responses } from './generated';

export type Params = Record<string, string | number | boolean | undefined | null>;

type Method = 'GET' | 'POST' | 'PUT' | 'DELETE';

type Pattern<Path> = Path extends `${infer Head}:id${infer Tail}` ? `${Head}${string}${Tail}` : Path;

/** For each method, the response data of its endpoints, by path. */
export type Routes = { [M in Method]: { [Key in keyof Responses as Key extends `${M} ${infer Path}` ? Pattern<Path> : never]: Responses[Key] } };

/** An endpoint that the server has. */
export type Endpoint<M extends Method = Method> = { [One in M]: { method: One; path: keyof Routes[One] & string } }[M];

/** The response data of an endpoint. */
export type DataOf<E extends Endpoint> = Routes[E['method']][E['path'] & keyof Routes[E['method']]];

/** Called when the session has expired. It resolves when the user has logged in again. */
let renew: (() => Promise<void>) | undefined;

export function onExpired(handler: () => Promise<void>): void {
  renew = handler;
}

/** Called when the server refuses a change of access. It resolves to true if the user wants the change anyway. */
let confirmCutOff: ((refusal: ApiError) => Promise<boolean>) | undefined;

export function onCutOff(handler: (refusal: ApiError) => Promise<boolean>): void {
  confirmCutOff = handler;
}

function encode(params: Params): URLSearchParams {
  const out = new URLSearchParams();
  for (const [name, value] of Object.entries(params)) {
    if (value !== undefined && value !== null) out.set(name, String(value));
  }
  return out;
}

function urlOf(path: string, params: Params = {}): string {
  const query = encode(params).toString();
  return query ? `${path}?${query}` : path;
}

/** Returns the URL of an endpoint. The URL is relative to the page, so that any path prefix works. */
export const address = (path: keyof Routes['GET'], params?: Params) => urlOf(path, params);

interface Call {
  method: Method;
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
  /** If set, the request is a long job, which reports to jobStep and times out only on silence. */
  long?: boolean;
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
  if (call.long) return runJob(call, jobStep.set).finally(() => jobStep.set(undefined));
  let response: Response;
  try {
    const url = urlOf(call.path, call.query);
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

// Sends a call. If it would cut off clients, asks the user whether to force it.
async function guarded(call: Call): Promise<unknown> {
  try {
    return await renewing(() => once(call));
  } catch (error) {
    if (!(error instanceof ApiError && error.key === 'access_in_use' && (await confirmCutOff?.(error)))) throw error;
    const forced = call.form ? { ...call, form: { ...call.form, force: true } } : { ...call, query: { ...call.query, force: true } };
    return renewing(() => once(forced));
  }
}

const dispatch = (call: Call): Promise<unknown> => (call.anonymous ? once(call) : guarded(call));

/** Sends a request and returns the whole response body. If the session has expired, it retries once after a new login. */
export const send: (call: Call & Endpoint) => Promise<unknown> = dispatch;

// A write with the parameter propose goes to the endpoint that submits it as a change request.
const proposed = (call: Call): Call => ((call.form ?? call.query)?.propose ? { ...call, path: `${call.path}/propose` } : call);

/** Sends a request and returns the data of its response. The caller states the type, because the path may have a suffix such as /dry-run. */
export async function data<T>(call: Call): Promise<T> {
  const answer = await dispatch(proposed(call));
  return (answer as { data: T }).data;
}

export const get = <P extends keyof Routes['GET']>(path: P, query?: Params, signal?: AbortSignal) =>
  data<Routes['GET'][P]>({ method: 'GET', path, ...(query ? { query } : {}), ...(signal ? { signal } : {}) });

export const post = <P extends keyof Routes['POST']>(path: P, form: Params, more: Partial<Call> = {}) =>
  data<Routes['POST'][P]>({ method: 'POST', path, form, ...more });

/** The progress of a long job: the bytes uploaded, then the items that the server has checked, then those that it has written. */
export interface Step {
  kind: 'upload' | 'check' | 'work';
  done: number;
  of: number;
}

/** The progress of the long job that is running, except for a file upload. */
export const jobStep = createStore<Step | undefined>(undefined);

// The server sends a line every second, so a longer silence means that the connection is lost.
const maxSilence = 60_000;

// A progress stream ends with a line that has the real status, and a line with the result.
interface Line {
  done?: number;
  of?: number;
  checked?: number;
  status?: number;
  code?: number;
}

const isStream = (request: XMLHttpRequest) => request.getResponseHeader('Content-Type') === 'application/x-ndjson';

const linesOf = (text: string) =>
  text
    .split('\n')
    .map(parse)
    .filter((line): line is Line => typeof line === 'object' && line !== null);

function lastStep(lines: Line[]): Step | undefined {
  const { done = 0, of, checked } = lines.findLast((line) => line.of) ?? {};
  if (!of) return undefined;
  return checked ? { kind: 'check', done: checked, of } : { kind: 'work', done, of };
}

function resultOf(call: Call, request: XMLHttpRequest, step: Step | undefined): unknown {
  if (!isStream(request)) return checked(call, request.status, request.responseText);
  const lines = linesOf(request.responseText);
  const result = lines.at(-1);
  if (result?.code === undefined) throw interruption(call, step);
  const failed = ApiError.from(call.method, call.path, lines.at(-2)?.status ?? request.status, result);
  if (failed) throw failed;
  return result;
}

const interruption = ({ method, path }: Call, step: Step | undefined) =>
  step?.kind === 'work' ? new Interrupted(method, path, step.done, step.of) : new Unreachable(method, path);

function runJob(call: Call, tell: (step: Step) => void): Promise<unknown> {
  return new Promise((done, fail) => {
    const request = new XMLHttpRequest();
    let step: Step | undefined;
    let silence: ReturnType<typeof setTimeout> | undefined;
    const heard = () => {
      clearTimeout(silence);
      silence = setTimeout(() => request.abort(), maxSilence);
    };
    request.open(call.method, urlOf(call.path, call.query));
    for (const [name, value] of Object.entries({ ...ours, 'Pharos-Progress': '1' })) request.setRequestHeader(name, value);
    const onUpload = ({ loaded, total }: ProgressEvent) => {
      heard();
      if (call.body) tell({ kind: 'upload', done: loaded, of: total });
    };
    request.upload.onloadstart = onUpload;
    request.upload.onprogress = onUpload;
    request.onprogress = () => {
      heard();
      if (isStream(request)) step = lastStep(linesOf(request.responseText));
      if (step) tell(step);
    };
    request.onloadend = () => {
      clearTimeout(silence);
      try {
        if (request.status === 0) throw interruption(call, step);
        done(resultOf(call, request, step));
      } catch (error) {
        fail(error);
      }
    };
    heard();
    request.send(call.body instanceof FormData ? call.body : encode(call.form ?? {}));
  });
}

/** Uploads a file and reports progress to the callback. */
export async function postFile<P extends keyof Routes['POST']>(path: P, body: FormData, query: Params, tell: (step: Step) => void): Promise<Routes['POST'][P]> {
  const answer = await renewing(() => runJob(proposed({ method: 'POST', path, body, query }), tell));
  return (answer as { data: Routes['POST'][P] }).data;
}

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

export const put = <P extends keyof Routes['PUT']>(path: P, form: Params, more: Partial<Call> = {}) =>
  data<Routes['PUT'][P]>({ method: 'PUT', path, form, ...more });

export const del = <P extends keyof Routes['DELETE']>(path: P, query: Params, more: Partial<Call> = {}) =>
  data<Routes['DELETE'][P]>({ method: 'DELETE', path, query, ...more });
