import type { ConfigRelease } from '../../api/generated';

type Step = Pick<ConfigRelease, 'kind' | 'grayName' | 'md5' | 'draftId' | 'promoted'>;

/** Follows the rollout that a change request wrote through a config's history, which is ordered newest first. */
export function outcomeOf<T extends Step>(draftId: string, history: T[]): { state: 'running' | 'replaced' | 'promoted' | 'back'; end?: T } | undefined {
  const at = history.findIndex((one) => one.draftId === draftId);
  const start = history[at];
  if (!start) return undefined;
  const end = history.slice(0, at + 1).findLast((one) => one.grayName === start.grayName && (one.kind === 'gray_remove' || one.md5 !== start.md5));
  if (!end) return { state: 'running' };
  return { state: end.kind === 'gray' ? 'replaced' : end.promoted ? 'promoted' : 'back', end };
}
