import type { Found, Problem } from './found';
import { checkMarkup } from './markup';
import { checkProperties } from './properties';

// The result if a validator cannot be fetched. It is only a warning, because the server also checks each publish.
const notLoaded = (): Found[] => [{ from: 0, to: 0, severity: 'warning', code: 'not_loaded' }];

// The validator for each content type, loaded on first use.
const checkers: Record<string, (text: string) => Found[] | Promise<Found[]>> = {
  json: (text) => import('./json').then(({ checkJSON }) => checkJSON(text), notLoaded),
  yaml: (text) => import('./yaml').then(({ checkYAML }) => checkYAML(text), notLoaded),
  toml: (text) => import('./toml').then(({ checkTOML }) => checkTOML(text), notLoaded),
  xml: (text) => checkMarkup(text),
  properties: checkProperties,
};

/** Returns all problems in content of the given type. Types without a validator have no problems. */
export async function check(type: string, text: string): Promise<Problem[]> {
  const checker = Object.hasOwn(checkers, type) ? checkers[type] : undefined;
  if (!checker || !text.trim()) return [];
  const found = await checker(text);
  return found.slice(0, 200).map((one) => ({ ...one, ...place(text, one.from) }));
}

/**
 * Is like check, but turns the errors into warnings if the server accepts the content. The editor parses YAML 1.2,
 * which rejects some forms that Spring loads. If the server does not respond, the errors stay.
 */
export async function checkWithServer(type: string, text: string, accepts: (type: string, text: string) => Promise<boolean>): Promise<Problem[]> {
  const problems = await check(type, text);
  const doubtful = type === 'yaml' && problems.some(({ severity }) => severity === 'error');
  if (!doubtful || !(await accepts(type, text).catch(() => false))) return problems;
  return problems.map((problem) => ({ ...problem, severity: 'warning' }));
}

function place(text: string, at: number): { line: number; column: number } {
  const before = text.slice(0, at);
  const line = before.split('\n').length;
  return { line, column: at - before.lastIndexOf('\n') };
}

const endings: Record<string, string> = {
  yml: 'yaml',
  yaml: 'yaml',
  json: 'json',
  xml: 'xml',
  html: 'html',
  htm: 'html',
  properties: 'properties',
  toml: 'toml',
  txt: 'text',
  conf: 'text',
};

/** Returns the content type that a name's extension suggests. */
export function typeOf(name: string): string | undefined {
  return endings[name.split('.').pop()?.toLowerCase() ?? ''];
}

export const types = ['text', 'json', 'xml', 'yaml', 'html', 'properties', 'toml'];

/** Content with more characters is not checked, because checking would slow down typing. */
export const lintLimit = 1_000_000;
