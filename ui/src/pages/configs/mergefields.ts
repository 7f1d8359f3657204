import type { Written } from './edittypes';

/** Returns mine, with each metadata field that I did not change taken from theirs. The content is merged separately. */
export function mergeFields(base: Written, mine: Written, theirs: Written): Written {
  const merged = (field: keyof Written) => (mine[field] === base[field] ? theirs : mine)[field];
  return { content: mine.content, type: merged('type'), desc: merged('desc'), app: merged('app'), tags: merged('tags') };
}
