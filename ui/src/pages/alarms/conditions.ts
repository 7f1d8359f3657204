import { useQuery } from '@tanstack/react-query';
import { listConditions, type Condition } from '../../api/reliability';
import { settings } from '../../lib/settings';
import { useStore } from '../../lib/store';

/** Returns the titles of the alarm conditions, most urgent first. */
export function useConditions(): Record<Condition, string> {
  const { language } = useStore(settings);
  const { data = [] } = useQuery({ queryKey: ['conditions', language], queryFn: () => listConditions(language), staleTime: Infinity });
  return Object.fromEntries(data.map((one) => [one.id, one.title]));
}
