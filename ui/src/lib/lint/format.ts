export const canFormat = (type: string) => ['json', 'yaml', 'properties', 'text'].includes(type);

/** Returns the text with only its layout changed, or undefined if it cannot be formatted. */
export async function format(type: string, text: string): Promise<string | undefined> {
  if (type === 'json') return formatJSON(text);
  if (type === 'yaml') return (await import('./yaml')).formatYAML(text);
  if (type === 'properties') return formatProperties(text);
  return type === 'text' ? text.replace(/[ \t]+$/gm, '') : undefined;
}

// Copies each token as it is written. Parsed values would round long numbers, and reorder or drop keys.
function formatJSON(text: string): string | undefined {
  try {
    JSON.parse(text);
  } catch {
    return undefined;
  }
  let depth = 0;
  const newline = () => `\n${'  '.repeat(depth)}`;
  const formatted = text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|\s+/g, (token) => {
    if (token.startsWith('"')) return token;
    if (token === '{' || token === '[') {
      depth++;
      return token + newline();
    }
    if (token === '}' || token === ']') {
      depth--;
      return newline() + token;
    }
    if (token === ',') return token + newline();
    return token === ':' ? ': ' : token.replace(/\s/g, '');
  });
  return `${formatted}\n`;
}

// Trims only comments and blank lines, because trailing spaces belong to a value.
function formatProperties(text: string): string {
  let continued = false;
  const lines = text.split(/(?<=\n)/).map((line) => {
    const isEntry = continued || !/^[ \t\f]*(?:[#!]|\r?\n?$)/.test(line);
    continued = isEntry && /(?<!\\)(?:\\\\)*\\\r?\n$/.test(line);
    return isEntry ? line : line.replace(/[ \t]+(?=\r?\n?$)/, '');
  });
  return lines.join('');
}
