import { useServer } from '../../app/server';
import { ofProvider } from '../../app/sso';
import { useT } from '../../i18n';

const day = 86_400; // seconds, as are all lifetimes in this file
const usualLifetimes = [7, 30, 90, 365, 1095].map((days) => days * day);
const defaultLifetime = 90 * day;
const builtInLimit = 3650 * day;

/**
 * Returns the lifetimes that a user's token can have, as the options of a select, and a note on the server's limit.
 * The option '' is the server's default. The other options are fixed lifetimes.
 */
export function useLifetimes(creator: string) {
  const words = useT().tokens;
  const limit = Math.floor((useServer().limits.maxTokenLifetime ?? builtInLimit * 1000) / 1000);
  const isLimited = limit < builtInLimit;
  const text = (seconds: number) =>
    seconds % day === 0 ? words.days(seconds / day) : seconds % 3600 === 0 ? words.hours(seconds / 3600) : words.seconds(seconds);
  const fixed = isLimited ? [...usualLifetimes.filter((one) => one < limit), limit] : usualLifetimes;
  const hasIdleExpiry = limit > defaultLifetime && !ofProvider(creator);
  const options = fixed.map((seconds): [string, string] => [
    !hasIdleExpiry && seconds === Math.min(defaultLifetime, limit) ? '' : String(seconds),
    text(seconds),
  ]);
  if (hasIdleExpiry) options.unshift(['', words.untilIdle(text(defaultLifetime))]);
  return { options, note: isLimited && words.limit(text(limit)) };
}
