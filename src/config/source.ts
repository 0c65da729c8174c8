import { readdirSync, readFileSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import {
  isAlias,
  isMap,
  isNode,
  isScalar,
  isSeq,
  LineCounter,
  parseDocument,
  visit,
  type Document,
  type Node,
} from 'yaml';
import { isError, messageOf } from '../base/errors/is-error.js';
import { decodeText, misreadingOf } from '../base/text-encoding.js';
import { printable, Reporter, type Diagnostic, type Origin } from './diagnostics.js';
import { ConfigError } from './errors.js';
import { findLookalikes } from './lookalikes.js';
import { secretLines } from './secret-text.js';
import { suggest } from './suggest.js';

/** Maximum size of a topology file. Anything larger is the wrong file. */
const FILE_BYTES_MAX = 1024 * 1024;
/** Number of syntax errors reported; later ones usually follow from the first. */
const SYNTAX_ERRORS_MAX = 5;

/** The hint that replaces the parser's message on lines that may hold a secret, since the parser may quote them. */
const UNQUOTED =
  'look at indentation, brackets and quotes; a password or key with special characters needs single quotes';

export type SourcePath = readonly (string | number)[];

/** A parsed YAML file that knows the position of each of its values. */
export interface Source {
  readonly file: string;
  /** The document as plain data. */
  readonly value: unknown;
  /** Diagnostics for lookalike characters, reported in place of other errors on their lines. */
  readonly lookalikes: readonly Diagnostic[];
  /** The literal text of an unquoted scalar, such as `01` for the value 1. Null for other nodes. */
  typed(path: SourcePath): string | null;
  /** The place of a value, or of its key. Walks up to the nearest parent that is there. */
  locate(path: SourcePath, what: 'key' | 'value'): Place;
  /** The excerpt of an origin that `locate` returned; null for origins outside the file. */
  excerptAt(origin: Origin): Place['excerpt'];
}

export interface Place {
  readonly at: Origin & { readonly kind: 'file' };
  /** The source line; null if it may hold a secret. */
  readonly excerpt: Diagnostic['excerpt'];
}

/** Reads a file. Throws ConfigError when it is not there, not readable, or not YAML. */
export function readSource(file: string): Source {
  return parseSource(readText(file), file);
}

function readText(file: string): string {
  try {
    const { size } = statSync(file);
    if (size <= FILE_BYTES_MAX) return decodeText(readFileSync(file));
    return fail(`${file} is ${size} bytes long: a topology has at most ${FILE_BYTES_MAX}`);
  } catch (error) {
    if (error instanceof ConfigError) throw error;
    const code = isError(error) && 'code' in error ? String(error.code) : String(error);
    if (code === 'EISDIR') return fail(`${file} is a directory: name a topology file in it`);
    if (code !== 'ENOENT') return fail(`cannot read ${file}: ${code}`);
    const near = nearbyFile(file);
    return fail(`there is no file ${file}${near === null ? '' : `; did you mean ${near}?`}`);
  }
}

function fail(message: string): never {
  const reporter = new Reporter();
  reporter.report('error', { kind: 'default' }, message);
  throw new ConfigError(reporter.diagnostics);
}

function nearbyFile(file: string): string | null {
  try {
    const names = readdirSync(dirname(file)).filter((name) => /\.ya?ml$/.test(name));
    const near = suggest(basename(file), names);
    return near === null ? null : join(dirname(file), near);
  } catch {
    return null;
  }
}

/** Parses text; `file` is how messages name it. Throws ConfigError with every syntax error. */
export function parseSource(given: string, file: string): Source {
  const text = given.replace(/^\ufeff/, '').replaceAll(/\r\n?/g, '\n');
  const counter = new LineCounter();
  const document = parseDocument(text, { lineCounter: counter, prettyErrors: false });
  const lines = text.split('\n');
  const isSecret = secretLines(lines);
  const place = (start: number, end: number): Place => {
    const { line, col } = counter.linePos(Math.min(start, text.length));
    const at = { kind: 'file', file, line: Math.max(1, line), column: Math.max(1, col) } as const;
    if (isSecret[at.line - 1] === true) return { at, excerpt: null };
    return { at, excerpt: { line: printable(lines[at.line - 1] ?? ''), length: Math.max(1, end - start) } };
  };
  const toDiagnostic = (start: number, end: number, message: string): Diagnostic => {
    return { severity: 'error', ...place(start, end), message: printable(message) };
  };
  const misread = misreadIn(text, document);
  if (misread !== null) throw new ConfigError([toDiagnostic(misread.start, misread.end, misread.message)]);
  const found = findLookalikes(text);
  const lookalikes = found.map(({ length, message, start }) => toDiagnostic(start, start + length, message));
  const isWrong = document.errors.length > 0 || found.some(({ certain }) => certain);
  if (isWrong && lookalikes.length > 0) throw new ConfigError(lookalikes);
  const problems = document.errors
    .map(({ code, message, pos }) =>
      toDiagnostic(pos[0], pos[1], syntaxMessage(code, place(...pos).excerpt === null ? UNQUOTED : message)),
    )
    .filter((each, at, all) => at === 0 || lineOf(all[at - 1]) !== lineOf(each))
    .slice(0, SYNTAX_ERRORS_MAX);
  if (problems.length > 0) throw new ConfigError(problems);
  const located = new Map<string, Place['excerpt']>();
  return {
    file,
    lookalikes,
    value: plainValue(document, place(0, 0)),
    typed: (path) => typedAt(document, path),
    locate: (path, what) => {
      const [start, end] = rangeOf(document, path, what);
      const found = place(start, end);
      located.set(`${found.at.line}:${found.at.column}`, found.excerpt);
      return found;
    },
    excerptAt: (origin) => (origin.kind === 'file' ? (located.get(`${origin.line}:${origin.column}`) ?? null) : null),
  };
}

/** The first key or value that was saved in another encoding. Comments may be in any. */
function misreadIn(text: string, document: Document): { start: number; end: number; message: string } | null {
  let misread = null as ReturnType<typeof misreadIn>;
  visit(document, {
    Scalar(_key, { range }) {
      const [start = 0, end = 0] = range ?? [];
      const misreading = misreadingOf(text.slice(start, end));
      if (misreading !== null) misread ??= { start, end, message: `this text ${misreading}` };
    },
  });
  return misread;
}

function lineOf(diagnostic: Diagnostic | undefined): number | null {
  return diagnostic?.at.kind === 'file' ? diagnostic.at.line : null;
}

function plainValue(document: Document, start: Place): unknown {
  try {
    return document.toJS({ maxAliasCount: 100 }) as unknown;
  } catch (error) {
    const message = messageOf(error);
    // The name of the alias is left out: it may be a password that begins with a star.
    const shown = message.replace(/^(Unresolved alias.*?\)): .*/s, '$1: a value that begins with * needs quotes');
    throw new ConfigError([{ severity: 'error', ...start, message: printable(shown) }]);
  }
}

function syntaxMessage(code: string, message: string): string {
  if (code === 'DUPLICATE_KEY') return 'this key appears here for the second time: remove one of the two';
  if (code === 'TAB_AS_INDENT') return 'a tab is used to indent: YAML wants spaces';
  if (code === 'MULTIPLE_DOCS') return 'a second document begins here: a topology is one document';
  return `this is not YAML: ${message.charAt(0).toLowerCase()}${message.slice(1)}`;
}

/** Offsets [start, end) of a value or key; of the nearest parent that exists when it does not. */
function rangeOf(document: Document, path: SourcePath, what: 'key' | 'value'): [number, number] {
  let current = resolve(document, document.contents);
  let range = nodeRange(document.contents) ?? [0, 1];
  for (const [depth, part] of path.entries()) {
    const child = childOf(current, part);
    if (child === null) return range;
    const { key, value } = child;
    const last = depth === path.length - 1;
    const chosen = last && what === 'key' ? (key ?? value) : value;
    range = nodeRange(chosen) ?? nodeRange(key) ?? range;
    current = resolve(document, value);
  }
  return range;
}

function typedAt(document: Document, path: SourcePath): string | null {
  let current = resolve(document, document.contents);
  for (const part of path) current = resolve(document, childOf(current, part)?.value);
  return isScalar(current) && current.type === 'PLAIN' ? (current.source ?? null) : null;
}

function childOf(parent: unknown, part: string | number): { key: unknown; value: unknown } | null {
  if (isSeq(parent) && typeof part === 'number') {
    const value = parent.items[part];
    return value === undefined ? null : { key: null, value };
  }
  if (!isMap(parent)) return null;
  const pair = parent.items.find((item) => isScalar(item.key) && String(item.key.value) === String(part));
  return pair === undefined ? null : { key: pair.key, value: pair.value };
}

function resolve(document: Document, node: unknown): unknown {
  return isAlias(node) ? node.resolve(document) : node;
}

/** A mapping or list is shown by its first characters only: the caret marks where it begins. */
function nodeRange(node: unknown): [number, number] | null {
  if (!isNode(node)) return null;
  const range = (node as Node).range;
  if (range === undefined || range === null) return null;
  return isMap(node) || isSeq(node) ? [range[0], range[0] + 1] : [range[0], range[1]];
}
