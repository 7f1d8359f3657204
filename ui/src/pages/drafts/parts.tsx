import type { Draft, Target } from '../../api/drafts';
import { useT } from '../../i18n';
import type { Dictionary } from '../../i18n/dictionary';
import { Badge } from '../../ui/status';

const levels = {
  open: 'warn',
  approved: 'info',
  applying: 'info',
  applied: 'ok',
  failed: 'bad',
  outdated: 'unknown',
  rejected: 'bad',
  withdrawn: 'unknown',
} as const;

export const nameOf = ({ groupName, dataId, grayName }: Target, t: Dictionary) => `${groupName}/${dataId}${grayName ? ` (${t.gray.named(grayName)})` : ''}`;

/** Returns a function that titles a change request with its author's note, or else with its configs. */
export function useTitle() {
  const words = useT().drafts;
  return ({ note, configs }: Draft) =>
    note || words.changeOf(configs[0]?.dataId ?? '', new Set(configs.map((one) => `${one.groupName} ${one.dataId}`)).size - 1);
}

export function DraftState({ draft }: { draft: Draft }) {
  const t = useT();
  return <Badge level={levels[draft.state]}>{t.drafts.states[draft.state]}</Badge>;
}
