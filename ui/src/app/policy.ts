import { useQuery } from '@tanstack/react-query';
import { changeRequestKeys, listApprovalPolicies } from '../api/changerequests';
import type { ChangerequestPolicy, SystemPolicyView } from '../api/generated';
import { listPolicies, policiesKey } from '../api/policy';

/** Queries all namespace policies. */
const usePolicies = () => useQuery({ queryKey: policiesKey, queryFn: listPolicies, staleTime: 60_000 });

/** Returns a namespace's policy, or a default without requirements if it has none. */
export function usePolicy(ns: string): SystemPolicyView {
  const { data } = usePolicies();
  return (
    data?.find((one) => one.namespaceId === (ns || 'public')) ?? { namespaceId: ns || 'public', protected: false, noteRequired: false, color: '', label: '' }
  );
}

/** Returns a namespace's approval policy. It is null if no approval is required, and undefined while unknown. */
export function useApprovalPolicy(ns: string | undefined): ChangerequestPolicy | null | undefined {
  const { data } = useQuery({ queryKey: changeRequestKeys.policies, queryFn: listApprovalPolicies, staleTime: 60_000, enabled: ns !== undefined });
  return ns === undefined ? null : data && (data.find((one) => one.namespaceId === (ns || 'public')) ?? null);
}
