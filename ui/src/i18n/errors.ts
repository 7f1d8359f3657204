import { ApiError, Interrupted, Unreachable } from '../api/errors';
import { texts } from './index';

function refusalText(error: ApiError): string {
  const t = texts();
  const { key, reason = '', params, message } = error;
  const explain = t.fieldReasons[reason] ?? t.errorReasons[reason];
  if (explain) return explain(params);
  const specific = (t.errorKeys as Record<string, string>)[key];
  if (specific) return specific;
  const { missingAction, missingResource } = params;
  if (typeof missingAction === 'string' && typeof missingResource === 'string')
    return `${t.errors.forbidden} ${t.errors.missingPermission(missingAction, missingResource)}`;
  if (!key && error.status === 413) return t.errors.tooLargeForProxy; // the server's own refusals have a key
  const neutral = t.genericKeys[key] ?? (error.status >= 400 ? t.errors.status(error.status) : t.genericKeys.invalid!);
  return message ? `${neutral} ${t.errors.detail(message)}` : neutral;
}

/** Returns the text of an error that is shown at the field that caused it. */
export function fieldErrorText(error: unknown): string {
  const t = texts();
  if (error instanceof Interrupted) return t.errors.interrupted(error.done, error.of);
  if (error instanceof Unreachable) return t.errors.unreachable;
  if (error instanceof ApiError) return refusalText(error);
  return error instanceof Error ? error.message : String(error);
}

/** Returns the text of an error. It translates the server's reason, or else quotes the server's message. */
export function errorText(error: unknown): string {
  const t = texts();
  const field = error instanceof ApiError && t.fieldReasons[error.reason ?? ''] && error.field;
  return field ? t.errors.field(t.fieldNames[field] ?? field, fieldErrorText(error)) : fieldErrorText(error);
}
