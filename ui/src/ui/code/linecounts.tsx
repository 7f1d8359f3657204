import { useMemo } from 'react';
import { countChanges } from '../../lib/hunks';

/** The numbers of added and removed lines. */
export default function LineCounts({ before, after }: { before: string; after: string }) {
  const { added, removed } = useMemo(() => countChanges(before, after), [before, after]);
  return (
    <span className="text-xs whitespace-nowrap tabular-nums">
      <span className="text-ok">+{added}</span> <span className="text-bad">−{removed}</span>
    </span>
  );
}
