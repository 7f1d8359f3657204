import type { en } from './en';

type Widen<T> = T extends string
  ? string
  : T extends (...args: infer A) => string
    ? (...args: A) => string
    : T extends readonly (infer E)[]
      ? readonly Widen<E>[]
      : { [K in keyof T]: Widen<T[K]> };

/** All console strings. English defines the type, so a translation with a missing string does not compile. */
export type Dictionary = Widen<typeof en>;

/** The codes of the problems that content validation can report. */
export type LintCode = keyof Dictionary['lint'];
