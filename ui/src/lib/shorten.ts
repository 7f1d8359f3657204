// Shortens names for tiles and graph nodes. A cut at a fixed position is not enough, because Dubbo names such as
// providers:com.example.OrderService:1.0.0: share both their start and their end.

// A version, a word of a camel-case name, or any other character, with the separators that follow it.
const word = /(?:\d{1,4}(?:\.\d{1,4}){0,3}|[A-Z]?[a-z]{1,12}|.)[-._:/@ ]{0,2}/gsu;

/** Returns the indexes of the words that may be omitted, least informative first. */
function omissions(words: string[]): number[][] {
  const indexes = [...words.keys()];
  const className = words.findIndex((one, i) => /^[A-Z]/.test(one) && words[i - 1]?.endsWith('.'));
  const singly = (list: number[]) => list.map((i) => [i]);
  // A Java name loses its package and then its end. Any other name loses its middle.
  if (className > 0) return [indexes.slice(0, className), ...singly(indexes.slice(className + 1).reverse())];
  const middle = (words.length - 1) / 2;
  return singly(indexes.sort((a, b) => Math.abs(a - middle) - Math.abs(b - middle)).slice(0, -1));
}

function abbreviate(words: string[], required: Set<number>, fits: (text: string) => boolean): string {
  const shown = [...words];
  let text = words.join('');
  for (const indexes of omissions(words)) {
    if (fits(text)) break;
    for (const i of indexes) if (!required.has(i)) shown[i] = '…';
    text = shown.join('').replace(/[-._:/@ ]*…+/g, '…');
  }
  return text;
}

/** Maps each name to a different label. A label keeps the words that distinguish it, even if it then does not fit. */
export function shortenNames(names: string[], fits: (text: string) => boolean): Map<string, string> {
  const items = [...new Set(names)].map((name) => ({ name, words: name.match(word) ?? [], required: new Set<number>(), label: name }));
  for (let pending = items; pending.length;) {
    for (const one of pending) one.label = abbreviate(one.words, one.required, fits);
    const byLabel = new Map<string, typeof items>(items.map((one) => [one.label, []]));
    for (const one of items) byLabel.get(one.label)!.push(one);
    pending = items.filter(({ words, required, label }) => {
      const alike = byLabel.get(label)!;
      if (alike.length === 1) return false;
      const optional = [...words.keys()].filter((i) => !required.has(i));
      const next = optional.find((i) => alike.some((other) => other.words[i] !== words[i])) ?? optional.at(-1);
      if (next !== undefined) required.add(next);
      return next !== undefined;
    });
  }
  return new Map(items.map(({ name, label }) => [name, label]));
}
