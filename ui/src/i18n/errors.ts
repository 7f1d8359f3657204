import { ApiError, Interrupted, Unreachable } from '../api/errors';
import { texts } from './index';

// The generic start of a denial. The missing permission follows it in English, and is also in the error's params.
const refusal = 'authorization failed!';

/** Returns an error message, localized if the server's error code is known. */
export function errorText(error: unknown): string {
  const t = texts();
  if (error instanceof Interrupted) return t.errors.interrupted(error.done, error.of);
  if (error instanceof Unreachable) return t.errors.unreachable;
  if (!(error instanceof ApiError)) return error instanceof Error ? error.message : String(error);
  if (error.needsAdmin) return t.errors.needsAdmin;
  // A reason refines a generic key, such as invalid or conflict.
  const reason = t.errorReasons[String(error.params.reason)];
  if (reason) return reason(error.params);
  const keyed: Record<string, string> = { ...t.errorKeys, ...t.plans.refusals };
  const coded = t.errorCodes as Record<string, string>;
  const known = keyed[error.key] ?? coded[String(error.code)];
  if (known) return error.message && !keyed[error.key] ? `${known} ${t.errors.detail(error.message)}` : known;
  if (error.conflict) return t.errors.conflict;
  const { missingAction, missingResource } = error.params;
  if (typeof missingAction === 'string' && typeof missingResource === 'string')
    return `${t.errors.forbidden} ${t.errors.missingPermission(missingAction, missingResource)}`;
  if (error.forbidden) return error.message && !error.message.startsWith(refusal) ? t.errors.forbiddenBecause(error.message) : t.errors.forbidden;
  if (error.status === 404) return t.errors.missing;
  if (error.status === 429) return t.errors.tooMany;
  return error.message || t.errors.status(error.status);
}
