import { texts } from '../i18n';
import { settings } from './settings';

const units: [Intl.RelativeTimeFormatUnit, number][] = [
  ['year', 31_536_000],
  ['month', 2_592_000],
  ['day', 86_400],
  ['hour', 3600],
  ['minute', 60],
  ['second', 1],
];

const tag = () => (settings.get().language === 'zh' ? 'zh-CN' : 'en-GB');

/** Converts a server timestamp, given as a number or a string, to Unix milliseconds. It returns 0 if there is none. */
export function millis(time: number | string | null | undefined): number {
  if (!time) return 0;
  const value = typeof time === 'number' ? time : /^\d+$/.test(time) ? Number(time) : Date.parse(time);
  return Number.isFinite(value) ? value : 0;
}

export function absolute(time: number): string {
  const { utc } = settings.get();
  return new Intl.DateTimeFormat(tag(), { dateStyle: 'medium', timeStyle: 'medium', ...(utc ? { timeZone: 'UTC' } : {}) }).format(time) + (utc ? ' UTC' : '');
}

/** Formats the time of day, without the date. */
export function clock(time: number, seconds = true): string {
  const { utc } = settings.get();
  return new Intl.DateTimeFormat('en-GB', {
    hour: '2-digit',
    minute: '2-digit',
    ...(seconds ? { second: '2-digit' } : {}),
    ...(utc ? { timeZone: 'UTC' } : {}),
  }).format(time);
}

export function relative(time: number, now = Date.now()): string {
  const seconds = (time - now) / 1000;
  const [unit, size] = units.find(([, length]) => Math.abs(seconds) >= length) ?? ['second', 1];
  return new Intl.RelativeTimeFormat(tag(), { numeric: 'auto', style: 'short' }).format(Math.round(seconds / size), unit);
}

export function number(value: number, digits = 0): string {
  return new Intl.NumberFormat(tag(), { maximumFractionDigits: digits }).format(value);
}

export function short(value: number): string {
  return new Intl.NumberFormat(tag(), { notation: 'compact', maximumFractionDigits: 1 }).format(value);
}

export function bytes(value: number): string {
  if (value < 1024) return `${value} B`;
  const step = Math.min(4, Math.floor(Math.log2(value) / 10));
  return `${number(value / 1024 ** step, 1)} ${['B', 'KB', 'MB', 'GB', 'TB'][step]}`;
}

/** Formats a duration in its two largest units. */
export function duration(seconds: number): string {
  const { d, h, min, s } = texts().common.units;
  const parts = [
    [Math.floor(seconds / 86_400), d],
    [Math.floor(seconds / 3600) % 24, h],
    [Math.floor(seconds / 60) % 60, min],
    [Math.floor(seconds) % 60, s],
  ] as const;
  const first = parts.findIndex(([count]) => count > 0);
  if (first < 0) return `0 ${s}`;
  return parts
    .slice(first, first + 2)
    .filter(([count]) => count > 0)
    .map(([count, unit]) => `${count} ${unit}`)
    .join(' ');
}

/** A time as the value of a datetime-local input. */
export const localTime = (at: number) => new Date(at - new Date(at).getTimezoneOffset() * 60_000).toJSON()?.slice(0, 19) ?? '';

/** Like localTime, but in the time zone that the console displays. */
export const inputTime = (at: number) => (settings.get().utc ? (new Date(at).toJSON()?.slice(0, 19) ?? '') : localTime(at));

/** The inverse of inputTime. */
export const parseInputTime = (text: string) => Date.parse(settings.get().utc ? `${text}Z` : text);

/** Returns the name of the time zone that the console displays. */
export const displayZone = () => (settings.get().utc ? 'UTC' : Intl.DateTimeFormat().resolvedOptions().timeZone);
