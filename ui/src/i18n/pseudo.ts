import type { Dictionary } from './dictionary';

// Pseudo-localization, for tests only. Every letter is accented and every string is about 40% longer, which exposes
// hard-coded strings and layouts that have no room for longer translations.
const plain = 'abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ';
const accented = 'àƀćđéƒĝĥíĵķĺḿńóþǫŕśţúṽŵẋýžÀɃĆĐÉƑĜĤÍĴĶĹḾŃÓÞǪŔŚŢÚṼŴẊÝŽ';

const letters = new Map([...plain].map((letter, i) => [letter, [...accented][i]!]));

function spoken(text: string): string {
  const longer = '·'.repeat(Math.ceil(text.length * 0.4));
  return [...text].map((letter) => letters.get(letter) ?? letter).join('') + longer;
}

function translate(value: unknown): unknown {
  if (typeof value === 'string') return spoken(value);
  if (typeof value === 'function') return (...args: unknown[]) => spoken(String((value as (...args: unknown[]) => unknown)(...args)));
  if (Array.isArray(value)) return value.map(translate);
  return Object.fromEntries(Object.entries(value as object).map(([key, one]) => [key, translate(one)]));
}

/** Returns the pseudo-localized version of a dictionary. */
export const pseudo = (texts: Dictionary) => translate(texts) as Dictionary;
