import type { ChangerequestRequest, ChangerequestTarget } from './generated';
import { del, get, post, put } from './http';
import type { Said } from './policy';
import { everywhere } from './types';

export type Verdict = 'approve' | 'reject' | 'withdraw';

const root = 'v3/admin/cs/draft';

export const changeRequestKeys = { all: ['drafts'] as const, policies: ['drafts', 'policies'] as const };

/** Reports whether a write created a change request instead of being applied. */
export const isChangeRequest = (answer: unknown): answer is ChangerequestRequest =>
  typeof answer === 'object' && answer !== null && 'draftId' in answer && (answer as ChangerequestRequest).state === 'open';

/** Lists change requests. An empty namespaceId selects all namespaces. */
export const listChangeRequests = (namespaceId: string, closed: boolean) => get(`${root}/list`, everywhere({ namespaceId, closed, pageNo: 1, pageSize: 500 }));
export const getChangeRequest = (draftId: string) => get(root, { draftId, masked: true });
export const decide = (draftId: string, verdict: Verdict, note: string) => post(`${root}/${verdict}`, { draftId, note });
export const rebaseChangeRequest = (draftId: string, masked: boolean) => get(`${root}/rebase`, { draftId, masked });

/** Returns a target's key in the contents argument of resubmitChangeRequest. */
export const targetKey = ({ groupName, dataId, grayName }: ChangerequestTarget) => `${groupName}/${dataId}${grayName ? ` ${grayName}` : ''}`;

export const resubmitChangeRequest = (draftId: string, contents: Record<string, string | undefined>, said: Said) =>
  post(`${root}/resubmit`, { draftId, contents: JSON.stringify(contents), ...said });
export const listApprovalPolicies = () => get(`${root}/policy/list`);
/** An undefined list keeps its stored value. */
export const requireApproval = (namespaceId: string, approvers: string | undefined, exempt: string | undefined) =>
  put(`${root}/policy`, { namespaceId, approvers, exempt });
export const liftApproval = (namespaceId: string) => del(`${root}/policy`, { namespaceId });
