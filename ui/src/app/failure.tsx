import { useState } from 'react';
import { useT } from '../i18n';
import { Checkbox } from '../ui/choice';

/** Blocks the promotion or widening of a failing config version until the user accepts the risk. */
export function useFailureGate(widens = false) {
  const t = useT().guard;
  const [accepted, setAccepted] = useState(false);
  return {
    why: widens && !accepted && t.confirmFirst,
    field: widens && <Checkbox checked={accepted} onChange={setAccepted} label={t.anyway} className="font-semibold" />,
  };
}
