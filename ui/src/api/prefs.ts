import { get, send } from './http';

const path = 'v3/console/ext/prefs';

/** Fetches the user's preferences, by key. */
export const getPrefs = () => get(path);

// The size limit for keepalive requests. Browsers allow only 64 KB for all such requests of a page.
const brief = 8192; // characters

/** Stores a preference. A value of undefined deletes it. */
export const putPref = (key: string, value: unknown) => {
  const text = value === undefined ? '' : JSON.stringify(value);
  return send({ method: 'PUT', path, form: { key, value: text }, anonymous: true, keepalive: text.length < brief });
};
