import { lineDiff } from './hunks';

const ending = /\r\n|\r|\n/g;

/** Converts all line endings to LF, as the editor does internally. */
export const withLF = (text: string) => text.replace(ending, '\n');

/**
 * Gives an edited text, which has LF endings, the line endings of the original. If the original mixes
 * endings, unchanged lines keep their own, and new or changed lines get the most common one.
 */
export function restoreEndings(original: string, edited: string): string {
  if (!original.includes('\r')) return edited;
  const endings: string[] = original.match(ending) ?? [];
  const count = (kind: string) => endings.filter((one) => one === kind).length;
  const common = ['\r\n', '\n', '\r'].reduce((best, kind) => (count(kind) > count(best) ? kind : best));
  if (count(common) === endings.length) return edited.replaceAll('\n', common);
  const lines = edited.split('\n');
  const hunks = lineDiff(original.split(ending), lines);
  let shift = 0; // offset from a line of the edited text to the same line of the original
  return lines
    .map((line, i) => {
      for (; hunks[0] && hunks[0].toB <= i; hunks.shift()) shift = hunks[0].toA - hunks[0].toB;
      if (i === lines.length - 1) return line;
      return line + (hunks[0] && hunks[0].fromB <= i ? common : (endings[i + shift] ?? common));
    })
    .join('');
}
