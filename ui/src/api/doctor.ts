import { get } from './http';

export interface Finding {
  check: string;
  severity: 'error' | 'warning' | 'note';
  node?: string;
  /** Set if a firing alarm reports the same problem. */
  alarm?: string;
  /** Set for a note that needs no action. */
  optional?: boolean;
  text: string;
  cure: string;
  params: Record<string, string>;
}

export const examine = (language: string) =>
  get<{ at: number; examined: string[]; skipped: string[]; findings: Finding[] }>('v3/admin/core/doctor', { language });

export const bundleAddress = 'v3/admin/core/bundle';
