import type { RulesKind } from './generated';
import { del, get, post, type Params } from './http';
import type { Said } from './policy';
import type { Write } from './preview';

const root = 'v3/admin/governance/rule';

export type Target = RulesKind['target'];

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

export const catalogQuery = { queryKey: ['ruleKinds'], queryFn: () => get(`${root}/kinds`), staleTime: Infinity };
export const listRules = (namespaceId: string, query: Params) => get(`${root}/list`, { namespaceId, ...query });
export const getRule = (ref: RuleRef) => get(root, ref);
export const previewRule = (change: Change) => post(`${root}/preview`, change);
export const publishRule = (change: Change, expect: string): Write => ({ method: 'POST', path: root, params: { ...change, expect } });
export const deleteRule = (ref: RuleRef, expect: string, said: Said) => del(root, { ...ref, expect, ...said });
