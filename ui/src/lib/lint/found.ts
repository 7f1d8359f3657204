import type { LintCode } from '../../i18n/dictionary';

/** A validation problem and its character range. */
export interface Problem {
  from: number;
  to: number;
  line: number;
  column: number;
  severity: 'error' | 'warning';
  /** The key of the message in the string catalog. */
  code: LintCode;
  params?: Record<string, string>;
}

export type Found = Omit<Problem, 'line' | 'column'>;
