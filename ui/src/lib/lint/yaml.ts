import { CST, Lexer, LineCounter, parseAllDocuments, visit, isCollection, isScalar, type Document, type ParsedNode, type YAMLError } from 'yaml';
import type { LintCode } from '../../i18n/dictionary';
import type { Found } from './found';

const tabs = /^ *\t+/gm;

const quoted = 30; // maximum number of characters quoted in a message

// The parser uses one error code for several kinds of missing characters, so the message selects the problem code.
function codeOf({ code, message }: YAMLError, text: string): LintCode {
  if (code === 'UNEXPECTED_TOKEN' && !text) return 'yaml_missing_char';
  if (code !== 'MISSING_CHAR') return `yaml_${code.toLowerCase()}` as `yaml_${Lowercase<Exclude<YAMLError['code'], 'MISSING_CHAR'>>}`;
  if (/closing/.test(message)) return 'yaml_missing_quote';
  if (/^Missing ,/.test(message)) return 'yaml_missing_comma';
  return /map values/.test(message) ? 'yaml_missing_colon' : 'yaml_missing_char';
}

// For a duplicate key, the parser reports only the first character. This pattern matches the whole key.
const key = /^(?:"(?:[^"\\]|\\.)*"|'(?:[^']|'')*'|[^\n]+?(?=\s*:(?:\s|$)))/;

function said(text: string, error: YAMLError, severity: Found['severity']): Found {
  const [from, first] = error.pos;
  const twice = error.code === 'DUPLICATE_KEY' && key.exec(text.slice(from, from + 1024));
  const to = twice ? from + twice[0].length : first;
  const shown = (text.slice(from, to).split('\n')[0] ?? '').trim().slice(0, quoted);
  return { from, to, severity, code: codeOf(error, shown), params: { text: shown } };
}

const maxRepaired = 256 * 1024; // maximum length of content that is reparsed to locate an error
const maxRepairs = 3;

// The parser often notices a missing space only at a later line, and then reports many errors. This
// finds a line with unusual indentation that makes the text valid when it gets one more space.
function missingSpace(text: string): Found | undefined {
  if (text.length > maxRepaired) return undefined;
  const lines = [...text.matchAll(/^( +)[^\s#].*/gm)].map((match) => ({ from: match.index, indent: match[1]!.length, to: match.index + match[0].length }));
  const counts = new Map<number, number>();
  for (const { indent } of lines) counts.set(indent, (counts.get(indent) ?? 0) + 1);
  const count = (indent: number) => counts.get(indent) ?? 0;
  const line = lines
    .filter(({ indent }) => count(indent) < count(indent + 1) || (indent % 2 === 1 && count(indent) === 1))
    .sort((a, b) => count(a.indent) - count(b.indent) || (b.indent % 2) - (a.indent % 2))
    .slice(0, maxRepairs)
    .find(({ from }) => parseAllDocuments(`${text.slice(0, from)} ${text.slice(from)}`, { prettyErrors: false }).every((document) => !document.errors.length));
  return line && { from: line.from + line.indent, to: line.to, severity: 'error', code: 'yaml_bad_indent' };
}

// The parser reports an unclosed bracket as bad indentation of a later line. This finds the bracket.
function unclosedBracket(text: string, document: Document): Found | undefined {
  const [error] = document.errors;
  const closer = error && /end with a ([\]}])$/.exec(error.message)?.[1];
  const opener = closer === ']' ? '[' : '{';
  if (!closer || text.split(opener).length <= text.split(closer).length) return undefined;
  let found: Found | undefined;
  visit(document, (_, node) => {
    if (!isCollection(node) || !node.range) return;
    const [from, end] = node.range;
    if (!found && node.flow && text[from] === opener && end === error.pos[0])
      found = { from, to: from + 1, severity: 'error', code: 'yaml_unclosed', params: { text: closer } };
  });
  return found;
}

// SnakeYAML, the parser of Spring, accepts tabs only in comments, inside scalars, and at the end of an
// unquoted scalar.
function misplacedTabs(text: string): Found[] {
  const found: Found[] = [];
  let [at, previous, inBlock] = [0, '', false];
  for (const token of new Lexer().lex(text)) {
    const type: string = previous === 'scalar' ? (inBlock ? 'block' : 'plain') : (CST.tokenType(token) ?? '');
    const tab = type === 'plain' ? token.search(/(?<=\n *)\t/) : type === 'space' && previous !== 'plain' ? token.indexOf('\t') : -1;
    if (tab >= 0) found.push({ from: at + tab, to: at + tab + 1, severity: 'error', code: 'yaml_misplaced_tab' });
    if (!['scalar', 'doc-mode', 'flow-error-end'].includes(type)) at += token.length; // these are markers, not text
    inBlock = type === 'block-scalar-header' || (inBlock && type !== 'block');
    previous = type;
  }
  return found;
}

// The parser looks up an anchor only when it converts a document to values.
function unknownAnchors(document: Document): Found[] {
  const found: Found[] = [];
  const anchors = new Set<string>();
  visit(document, {
    Value: (_, { anchor }) => void (anchor && anchors.add(anchor)),
    Alias: (_, { source, range }) => {
      if (range && !anchors.has(source))
        found.push({ from: range[0], to: range[1], severity: 'error', code: 'yaml_bad_alias', params: { text: source.slice(0, quoted) } });
    },
  });
  return found;
}

// Spring reads YAML 1.1, in which on and yes are the same key.
function keyOf(node: ParsedNode): unknown {
  if (!isScalar(node)) return node;
  if (node.type !== 'PLAIN') return node.value;
  if (/^(?:yes|Yes|YES|on|On|ON)$/.test(node.source)) return true;
  return /^(?:no|No|NO|off|Off|OFF)$/.test(node.source) ? false : node.value;
}

/** Finds syntax errors, duplicate keys and misplaced tabs in YAML. */
export function checkYAML(text: string): Found[] {
  const found: Found[] = [];
  const lineCounter = new LineCounter();
  const documents = parseAllDocuments(text, { uniqueKeys: (a, b) => keyOf(a) === keyOf(b), lineCounter, prettyErrors: false, strict: true });
  for (const document of Array.isArray(documents) ? documents : []) {
    for (const error of document.errors) found.push(said(text, error, 'error'));
    for (const warning of document.warnings) found.push(said(text, warning, 'warning'));
    if (text.includes('*') && !document.errors.length) found.push(...unknownAnchors(document));
  }
  if (found.some(({ severity }) => severity === 'error')) {
    const cause = documents.map((document) => unclosedBracket(text, document)).find(Boolean) ?? missingSpace(text);
    return cause ? [cause] : found;
  }
  if (text.includes('\t')) found.push(...misplacedTabs(text).slice(0, 200));
  if (!found.length) {
    for (const match of text.matchAll(tabs)) {
      found.push({ from: match.index, to: match.index + match[0].length, severity: 'warning', code: 'yaml_tab' });
    }
  }
  return found;
}

/** Returns the formatted YAML, or undefined if it has errors. */
export function formatYAML(text: string): string | undefined {
  // The failsafe schema reads every scalar as a string, so a number keeps its digits and its leading zeros.
  const documents: Document[] = parseAllDocuments(text, { schema: 'failsafe' });
  if (documents.some((document) => document.errors.length)) return undefined;
  return documents.map((document) => document.toString({ lineWidth: 0 })).join('') || text;
}
