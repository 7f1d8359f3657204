import { del, get, post, put } from './http';
import type { Said } from './policy';
import type { Preview } from './preview';
import { everywhere, type Page } from './types';

export interface Target {
  groupName: string;
  dataId: string;
  grayName?: string;
}

export interface ChangeRequest {
  draftId: string;
  namespaceId: string;
  state: 'open' | 'approved' | 'applying' | 'applied' | 'failed' | 'outdated' | 'rejected' | 'withdrawn';
  configs: Target[];
  author: string;
  note: string;
  created: number;
  reviewer?: string;
  comment?: string;
  decided?: number;
  problem?: string;
}

/** One change of a closed change request, merged onto the current content. Content that does not exist is null. */
export interface RebasedChange extends Target {
  type: string;
  current: string | null;
  currentMd5: string;
  proposed: string | null;
  /** Null for a conflict or a deletion. */
  merged: string | null;
  conflict: boolean;
}

export interface ChangeRequestView extends ChangeRequest {
  preview?: Preview;
  canResubmit?: boolean;
  stale?: string[];
  /** The non-config resources that the change request also modifies. */
  also?: string[];
  /** The reason why the user cannot approve or reject the change request. */
  refusal?: 'review_own' | 'review_permission' | 'review_approver';
}

export interface ApprovalPolicy {
  namespaceId: string;
  approvers?: string[];
  exempt?: string[];
}

export type Verdict = 'approve' | 'reject' | 'withdraw';

const root = 'v3/admin/cs/draft';

export const changeRequestKeys = { all: ['drafts'] as const, policies: ['drafts', 'policies'] as const };

/** Reports whether a write created a change request instead of being applied. */
export const isChangeRequest = (answer: unknown): answer is ChangeRequest =>
  typeof answer === 'object' && answer !== null && 'draftId' in answer && (answer as ChangeRequest).state === 'open';

/** Lists change requests. An empty namespaceId selects all namespaces. */
export const listChangeRequests = (namespaceId: string, closed: boolean) =>
  get<Page<ChangeRequest>>(`${root}/list`, everywhere({ namespaceId, closed, pageNo: 1, pageSize: 500 }));
export const getChangeRequest = (draftId: string) => get<ChangeRequestView>(root, { draftId, masked: true });
export const decide = (draftId: string, verdict: Verdict, note: string) => post<ChangeRequest>(`${root}/${verdict}`, { draftId, note });
export const rebaseChangeRequest = (draftId: string, masked: boolean) => get<{ changes: RebasedChange[] }>(`${root}/rebase`, { draftId, masked });

/** Returns a target's key in the contents argument of resubmitChangeRequest. */
export const targetKey = ({ groupName, dataId, grayName }: Target) => `${groupName}/${dataId}${grayName ? ` ${grayName}` : ''}`;

export const resubmitChangeRequest = (draftId: string, contents: Record<string, string | undefined>, said: Said) =>
  post<ChangeRequest>(`${root}/resubmit`, { draftId, contents: JSON.stringify(contents), ...said });
export const listApprovalPolicies = () => get<ApprovalPolicy[]>(`${root}/policy/list`);
/** An undefined list keeps its stored value. */
export const requireApproval = (namespaceId: string, approvers: string | undefined, exempt: string | undefined) =>
  put(`${root}/policy`, { namespaceId, approvers, exempt });
export const liftApproval = (namespaceId: string) => del(`${root}/policy`, { namespaceId });
