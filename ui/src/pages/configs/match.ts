import type { Search } from '../../app/query';

/** Returns the line that a search result links to: the line number in the URL, or else the first line that contains its search text. */
export function matchedLine(content: string, { line = '', find }: Search): number | undefined {
  if (/^[1-9]\d*$/.test(line)) return Number(line);
  if (!find) return undefined;
  const at = content.indexOf(find);
  return at < 0 ? undefined : content.slice(0, at).split(/\r\n?|\n/).length;
}
