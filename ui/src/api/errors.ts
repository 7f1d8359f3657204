interface Envelope {
  code?: number;
  message?: string;
  data?: unknown;
  error?: { key?: string; params?: Record<string, unknown> };
}

/** A network error: the request received no response. */
export class Unreachable extends Error {
  constructor(
    readonly method: string,
    readonly path: string,
  ) {
    super('server unreachable');
  }
}

/** A long job whose connection was lost after the server had begun to write. */
export class Interrupted extends Unreachable {
  constructor(
    method: string,
    path: string,
    readonly done: number,
    readonly of: number,
  ) {
    super(method, path);
  }
}

/** An error response from the server, with the details that a user needs to report it. */
export class ApiError extends Error {
  constructor(
    readonly method: string,
    readonly path: string,
    readonly status: number,
    readonly code: number,
    message: string,
    readonly key: string,
    readonly params: Record<string, unknown>,
    readonly data: unknown,
  ) {
    super(message);
  }

  /** Returns the error that a response represents, if any. Some errors arrive with status 200. */
  static from(method: string, path: string, status: number, answer: unknown): ApiError | undefined {
    const body: Envelope = typeof answer === 'object' && answer !== null ? answer : {};
    const refused = status >= 400 || (typeof body.code === 'number' && body.code !== 0 && body.code !== 200);
    if (!refused) return undefined;
    const said = typeof body.data === 'string' && body.data ? body.data : body.message || (typeof answer === 'string' ? answer : '');
    const message = body.error?.key ? said : plain(said);
    return new ApiError(method, path, status, body.code ?? status, message, body.error?.key ?? '', body.error?.params ?? {}, body.data);
  }

  /** The request parameter that caused the error, if the server names one. */
  get field(): string | undefined {
    return typeof this.params.field === 'string' ? this.params.field : undefined;
  }

  /** The cause that refines the key, if the server names one. */
  get reason(): string | undefined {
    return typeof this.params.reason === 'string' ? this.params.reason : undefined;
  }

  /** Whether the session has expired or is missing. */
  get expired(): boolean {
    return this.key === 'login';
  }

  get forbidden(): boolean {
    return this.key === 'forbidden';
  }

  /** Whether the request was denied because remote access is disabled until an administrator exists. Roles do not affect this. */
  get needsAdmin(): boolean {
    return this.reason === 'needs_admin';
  }

  get missing(): boolean {
    return this.key === 'not_found';
  }

  /** Whether the write conflicted with a concurrent change. */
  get conflict(): boolean {
    return this.reason === 'changed';
  }
}

// Strips the tags from an error body and truncates it, because a proxy may respond with a whole HTML page.
function plain(text: string): string {
  return text
    .replace(/<[^>]*>/g, ' ')
    .replace(/\s+/g, ' ')
    .trim()
    .slice(0, 400);
}
