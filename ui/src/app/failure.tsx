import { useState } from 'react';
import type { Preview } from '../api/preview';
import { useT } from '../i18n';
import { widensFailure } from '../lib/audience';
import { Checkbox } from '../ui/choice';

/** Blocks the promotion or widening of a failing config version until the user accepts the risk. */
export function useFailureGate(previews: Preview[] = [], automatic = false) {
  const t = useT().guard;
  const [accepted, setAccepted] = useState(false);
  const asks = previews.some(({ effects }) => effects.some((effect) => widensFailure(effect, automatic)));
  return {
    why: asks && !accepted && t.confirmFirst,
    field: asks && <Checkbox checked={accepted} onChange={setAccepted} label={t.anyway} className="font-semibold" />,
  };
}
