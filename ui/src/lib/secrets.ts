import rules from '../../../service/config/mask/rules.json';

// The server's rules define which keys are secret. This file applies them to text that the user is viewing or typing.
const keyword = new RegExp(rules.keywords.map((word) => [...word].join('[-_. ]?')).join('|'), 'i');
const matches = (rule: Exclude<keyof typeof rules, 'keywords'>, text: string) => new RegExp(rules[rule]).test(text);

const wordsOf = (name: string): string[] =>
  name
    .replace(/(\p{Ll})(\p{Lu})/gu, '$1 $2')
    .toLowerCase()
    .match(/\p{L}+/gu) ?? [];

function isSecretName(path: string): boolean {
  if (keyword.test(path) || wordsOf(path).at(-1) === 'sk') return true;
  const [, stem, suffix] = /^(.*)(pass|key)[\d_.[\]-]*$/i.exec(path) ?? [];
  if (!suffix) return false;
  const isPass = suffix.toLowerCase() === 'pass';
  const words = wordsOf(stem.split('.').slice(-2).join('.'));
  const kind = words.at(-1) ?? '';
  if (isPass) return !matches('notPasswords', kind);
  return !matches('publicKinds', kind) && (matches('secretKinds', kind) || /apiv3$/i.test(stem) || words.some((word) => matches('cryptoWords', word)));
}

// Such a name is secret only if it has a single value, because it also occurs as a section, as "auth" does.
const isValueName = (path: string) => matches('valueNames', path.toLowerCase().replace(/[^\p{L}\p{N}]/gu, ''));

// Matches a boolean, and a placeholder without a default.
const noSecret = /^(["']?)(?:true|false|\$\{[\w.[\]-]+\})\1$/i;

function isOption(path: string, text: string): boolean {
  const value = text.split(' #')[0].trim();
  return matches('optionValues', value) && !isSecretName(text) && /\p{L}$/u.test(path) && matches('optionNames', wordsOf(path).join(' '));
}

// Matches "key: value" and "key=value" in line-based formats, and a key whose value is nested. inTag matches <key>value</key>.
const inLine = /^(?<indent>[ \t]*(?:-[ \t]+)?)["']?(?<key>[\p{L}\w.[\]-]+)["']?[ \t]*[:=][ \t]*(?:(?<value>[^\s{[|>&#][^\n]*?),?[ \t]*$)?/dgmu;
const inTag = /<(?<key>[\p{L}\w.-]+)>(?<value>[^<\n]+)<\/\k<key>>/dgu;
const botURL = new RegExp(rules.botURLs, 'dg');

/** Returns the ranges of the values whose keys are secret, and of the secrets in bot URLs. */
export function secretsIn(text: string): { from: number; to: number }[] {
  const found: { from: number; to: number }[] = [];
  const check = (path: string, match: RegExpExecArray) => {
    const [from, to] = match.indices!.groups!.value;
    const { value } = match.groups!;
    if ((isSecretName(path) || isValueName(path)) && !noSecret.test(value.trim()) && !isOption(path, value)) found.push({ from, to });
  };
  const parents: { column: number; path: string }[] = [];
  for (const match of text.matchAll(inLine)) {
    const { indent, key, value } = match.groups!;
    while (parents.length && parents.at(-1)!.column >= indent.length) parents.pop();
    const path = parents.length ? `${parents.at(-1)!.path}.${key}` : key;
    if (value) check(path, match);
    else parents.push({ column: indent.length, path });
  }
  for (const match of text.matchAll(inTag)) check(match.groups!.key, match);
  for (const match of text.matchAll(botURL)) {
    const [from, to] = match.indices![1]!;
    if (!found.some((other) => other.from < to && from < other.to)) found.push({ from, to });
  }
  return found.sort((a, b) => a.from - b.from);
}
