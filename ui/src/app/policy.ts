import { useQuery } from '@tanstack/react-query';
import { draftKeys, listReviewPolicies, type ReviewPolicy } from '../api/drafts';
import { listPolicies, policiesKey, type Policy } from '../api/policy';

/** The policies of the namespaces that have one. */
const usePolicies = () => useQuery({ queryKey: policiesKey, queryFn: listPolicies, staleTime: 60_000 });

/** The policy of a namespace: nothing is asked for where there is none. */
export function usePolicy(ns: string): Policy {
  const { data } = usePolicies();
  return (
    data?.find((one) => one.namespaceId === (ns || 'public')) ?? { namespaceId: ns || 'public', protected: false, noteRequired: false, color: '', label: '' }
  );
}

/** Whether a namespace requires reviews: null if not, undefined while that is unknown. */
export function useReviewPolicy(ns: string | undefined): ReviewPolicy | null | undefined {
  const { data } = useQuery({ queryKey: draftKeys.policies, queryFn: listReviewPolicies, staleTime: 60_000, enabled: ns !== undefined });
  return ns === undefined ? null : data && (data.find((one) => one.namespaceId === (ns || 'public')) ?? null);
}
