import { del, get, post, type Params } from './http';
import type { Said } from './policy';
import type { Write } from './preview';
import type { Page } from './types';

const root = 'v3/admin/governance/rule';

/** The schema of a rule value. See Field in service/governance/rules. */
export interface Schema {
  name: string;
  label: string;
  type: 'text' | 'code' | 'integer' | 'number' | 'flag' | 'choice' | 'list' | 'object' | 'map';
  required?: boolean;
  default?: string | number | boolean;
  example?: string;
  options?: { value: string | number; label?: string }[];
  when?: { field: string; in: string[] };
  advanced?: boolean;
  fields?: Schema[];
  item?: Schema;
  short?: Schema;
}

export type Target = 'application' | 'applicationOrInterface' | 'interface';

export interface RuleKind {
  id: string;
  product: string;
  group: string;
  suffixes: string[];
  target: Target;
  format: string;
  path?: string;
  root: Schema;
}

export interface Preset {
  id: string;
  kind: string;
  target: Target;
  inputs: Schema;
}

export interface Problem {
  path: string;
  key: string;
  detail: string;
  message: string;
}

export interface Rule {
  kind: string;
  md5: string;
  content: string;
  value: unknown;
  problems: Problem[];
  unreadable?: string;
  may?: string;
}

export type Draft = Omit<Rule, 'may'> & { before: string };

export interface RuleRow {
  kind: string;
  groupName: string;
  dataId: string;
  modified: number;
  gray: boolean;
  disabled: boolean;
  problems: number;
}

export type RuleRef = { namespaceId: string; groupName: string; dataId: string; kind: string | undefined };
export type Change = RuleRef & { content: string; preset?: string; expect?: string };

/** The digest of a rule that has no config yet. */
export const absent = 'absent';

// The keys are under 'configs', so that config changes also invalidate the rules.
export const ruleKeys = {
  all: (ns: string) => ['configs', ns],
  list: (ns: string, query: Params) => ['configs', ns, 'rules', query],
  one: (ref: RuleRef) => ['configs', ref.namespaceId, 'rule', ref],
};

export const catalogQuery = { queryKey: ['ruleKinds'], queryFn: () => get<{ kinds: RuleKind[]; presets: Preset[] }>(`${root}/kinds`), staleTime: Infinity };
export const listRules = (namespaceId: string, query: Params) => get<Page<RuleRow>>(`${root}/list`, { namespaceId, ...query });
export const getRule = (ref: RuleRef) => get<Rule>(root, ref);
export const previewRule = (change: Change) => post<Draft>(`${root}/preview`, change);
export const publishRule = (change: Change, expect: string): Write => ({ method: 'POST', path: root, params: { ...change, expect } });
export const deleteRule = (ref: RuleRef, expect: string, said: Said) => del(root, { ...ref, expect, ...said });
