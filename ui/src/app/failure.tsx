import { useState } from 'react';
import { useT } from '../i18n';
import { Checkbox } from '../ui/choice';

/** Blocks the promotion of a failing config version, or an increase of its rollout, until the user accepts the risk. */
export function useFailureGate(spreads = false) {
  const t = useT().guard;
  const [accepted, setAccepted] = useState(false);
  return {
    why: spreads && !accepted && t.confirmFirst,
    field: spreads && <Checkbox checked={accepted} onChange={setAccepted} label={t.anyway} className="font-semibold" />,
  };
}
