// Rules for the fields of a form. Each returns a message, or false if the value is valid. They match the server's checks.
import { texts } from '../i18n';
import type { Pair } from './values';

export const required = (value: string) => !value && texts().form.required;

export const atMost = (value: string, characters: number) => [...value].length > characters && texts().form.tooLong(characters);

export const atMostBytes = (value: string, bytes: number) => new TextEncoder().encode(value).length > bytes && texts().form.tooManyBytes(bytes);

const isWithin = (value: string, min: number, max: number) => value !== '' && Number(value) >= min && Number(value) <= max;

export const numberFrom = (value: string, min: number, max: number) => !isWithin(value, min, max) && texts().form.number(min, max);

export const integerFrom = (value: string, min: number, max: number) =>
  !(isWithin(value, min, max) && Number.isInteger(Number(value))) && texts().form.integer(min, max);

export const integerAtLeast = (value: string, min: number) => integerFrom(value, min, Infinity) && texts().form.integerAtLeast(min);

/** Requires a key for each value, and rejects repeated keys. */
export function distinctKeys(pairs: Pair[]): string | false {
  if (pairs.some((pair) => !pair.key && pair.value)) return texts().form.keyMissing;
  const repeated = pairs.find((pair, i) => pair.key && pairs.findIndex((other) => other.key === pair.key) < i);
  return repeated !== undefined && texts().form.keyRepeated(repeated.key);
}
