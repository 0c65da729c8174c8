import type { Ajv, ErrorObject, ValidateFunction } from 'ajv';
import { createAjv } from './ajv.js';
import type { Reporter } from './diagnostics.js';
import { validateFile } from './file-validator.js';
import { describeAllowed, optionSchema, type OptionSpec } from './option.js';
import { findOption, KEYSPACE_NAME, KEYSPACES_MAX, OPTIONS, REPLICAS_MAX } from './options.js';
import { beforeSecret, isSecretSection } from './secret-text.js';
import type { Source, SourcePath } from './source.js';
import { valueHint } from './hints.js';
import { suggest } from './suggest.js';
import { ENGINES_AVAILABLE } from './topology.js';

let ajv: Ajv | undefined;
const validateOption = new Map<OptionSpec, ValidateFunction>();

/**
 * Checks the file against the schema and reports every finding at its place. Returns the paths (in the form of
 * `pathName`) of the values that must not be used.
 */
export function checkFile(source: Source, reporter: Reporter): ReadonlySet<string> {
  const bad = new Set<string>();
  if (!isRecord(source.value)) {
    const { at, excerpt } = source.locate([], 'value');
    const read = source.value === null ? 'the file is empty' : `the file holds ${show(source.value)}`;
    reporter.report('error', at, `${read}: a topology is a mapping that begins with "cluster: name"`, excerpt);
    bad.add('');
    return bad;
  }
  if (validateFile(source.value)) return bad;
  const seen = new Set<string>();
  for (const error of validateFile.errors ?? []) {
    const finding = explain(source, error);
    if (finding === null || seen.has(`${pathName(source.value, finding.path)}\n${finding.once}`)) continue;
    seen.add(`${pathName(source.value, finding.path)}\n${finding.once}`);
    if (finding.once === 'value') bad.add(pathName(source.value, finding.path));
    const { at, excerpt } = source.locate(finding.path, finding.what);
    reporter.report('error', at, finding.message, excerpt);
  }
  return bad;
}

/** Checks one value from the environment or a flag. Returns what is wrong with it, or null. */
export function checkValue(spec: OptionSpec, name: string, value: unknown): string | null {
  let validate = validateOption.get(spec);
  if (validate === undefined) {
    validate = (ajv ??= createAjv()).compile(optionSchema(spec));
    validateOption.set(spec, validate);
  }
  return validate(value) ? rangeProblem(spec, name, value) : valueMessage(spec, name, value);
}

interface Finding {
  readonly path: SourcePath;
  readonly what: 'key' | 'value';
  readonly message: string;
  /** The deduplication key: findings with the same path and key are reported once. */
  readonly once: string;
}

function explain(source: Source, error: ErrorObject): Finding | null {
  const root = source.value;
  const path = segments(root, error.instancePath);
  const params = error.params as Record<string, unknown>;
  if (error.keyword === 'additionalProperties') return unknownOption(root, path, String(params['additionalProperty']));
  if (error.keyword === 'required') return missing(root, path, String(params['missingProperty']));
  if (error.propertyName !== undefined || error.keyword === 'propertyNames') {
    const name = String(error.propertyName ?? params['propertyName']);
    const message = `the keyspace name ${show(name)} is not allowed: ${KEYSPACE_NAME.patternDoc}`;
    return { path: [...path, name], what: 'key', message, once: 'name' };
  }
  return badValue(source, path);
}

/** Reports all schema violations of one option's value as one finding. */
function badValue(source: Source, path: SourcePath): Finding {
  const root = source.value;
  for (let length = path.length; length > 0; length--) {
    const optionPath = path.slice(0, length);
    const name = pathName(root, optionPath);
    const spec = findOption(genericName(optionPath));
    if (spec === undefined) continue;
    return {
      path: optionPath,
      what: 'value',
      message: valueMessage(spec, name, valueAt(root, optionPath), source.typed(optionPath)),
      once: 'value',
    };
  }
  const name = pathName(root, path);
  const read = isSecretSection(path[0]) ? 'not shown here' : show(valueAt(root, path));
  const message = `${name} is ${read}: ${containerAllowed(path)}`;
  return { path, what: 'value', message, once: 'value' };
}

function containerAllowed(path: SourcePath): string {
  if (path[0] === 'replicas') {
    return path.length === 1
      ? `allowed is a list of 1 to ${REPLICAS_MAX} replicas, each { id, peer, http, redis }`
      : 'allowed is a mapping { id, peer, http, redis }';
  }
  if (path[0] === 'keyspaces') {
    return path.length === 1
      ? `allowed is a mapping of 1 to ${KEYSPACES_MAX} names, for example default: { engine: raft }`
      : 'allowed is a mapping, for example { engine: raft }';
  }
  return `allowed is a mapping with ${optionsIn(genericName(path)).join(', ')}`;
}

function unknownOption(root: unknown, parent: SourcePath, key: string): Finding | null {
  if (isForeignKeyspace(root, parent)) return null;
  const allowed = isAddress(parent) ? ['listen', 'advertise'] : optionsIn(genericName(parent));
  const near = suggest(key, allowed);
  const hint = near === null ? `allowed are ${allowed.join(', ')}` : `did you mean "${near}"?`;
  const where = parent.length === 0 ? '' : ` in ${pathName(root, parent)}`;
  // In { password: a,b } the rest of the password is read as an option without a value.
  const mayBeSecret = isSecretSection(parent[0]) && valueAt(root, [...parent, key]) === null;
  return {
    path: [...parent, key],
    what: 'key',
    message: `unknown option${mayBeSecret ? '' : ` ${show(key)}`}${where}: ${hint}`,
    once: 'unknown',
  };
}

/**
 * Reports a missing container. Missing options are checked after layering (layers.ts): the environment may set them.
 */
function missing(root: unknown, parent: SourcePath, key: string): Finding | null {
  if (findOption(genericName([...parent, key])) !== undefined) return null;
  const name = pathName(root, [...parent, key]);
  const wanted = isAddress(parent) ? 'allowed is an address host:port' : containerAllowed([...parent, key]);
  return { path: parent, what: 'value', message: `${name} is missing: ${wanted}`, once: `missing ${key}` };
}

/** A keyspace whose engine this version lacks is refused for that alone: its own options are not known here. */
function isForeignKeyspace(root: unknown, path: SourcePath): boolean {
  if (path[0] !== 'keyspaces' || path.length !== 2) return false;
  const keyspace = valueAt(root, path);
  return isRecord(keyspace) && !ENGINES_AVAILABLE.some((engine) => engine === keyspace['engine']);
}

function isAddress(path: SourcePath): boolean {
  return findOption(genericName(path))?.type === 'address';
}

/** Describes an invalid value: the value found, the allowed values, and a hint for known mistakes. */
function valueMessage(spec: OptionSpec, name: string, value: unknown, typed: string | null = null): string {
  if (spec.secret === true) return `${name} is not shown here: allowed is ${describeAllowed(spec)}`;
  const hint = valueHint(spec, value, typed);
  const read = typeof value === 'number' && typed !== null ? typed : show(value);
  return `${name} is ${read}: allowed is ${describeAllowed(spec)}${hint === null ? '' : `; ${hint}`}`;
}

function rangeProblem(spec: OptionSpec, name: string, value: unknown): string | null {
  if (spec.type !== 'range' || !Array.isArray(value) || Number(value[0]) <= Number(value[1])) return null;
  return `${name} is ${show(value)}: the minimum is above the maximum; write [${value.toReversed().join(', ')}]`;
}

function optionsIn(parent: string): string[] {
  const prefix = parent === '' ? '' : `${parent}.`;
  const keys = OPTIONS.filter((spec) => spec.path.startsWith(prefix)).map(
    (spec) => spec.path.slice(prefix.length).split('.')[0] ?? '',
  );
  return [...new Set(keys)];
}

/** The option table's name for a source path: `['replicas', 0, 'peer']` becomes `replicas.*.peer`. */
function genericName(path: SourcePath): string {
  return path.map((part, depth) => (depth === 1 && isContainer(path[0]) ? '*' : String(part))).join('.');
}

function isContainer(head: string | number | undefined): boolean {
  return head === 'replicas' || head === 'keyspaces';
}

/** `['replicas', 0, 'peer']` becomes `replicas.n1.peer`, or `replicas[0].peer` when the replica has no proper id. */
export function pathName(root: unknown, path: SourcePath): string {
  let name = '';
  for (const [depth, part] of path.entries()) {
    const id = typeof part === 'number' && depth === 1 ? valueAt(root, [...path.slice(0, 2), 'id']) : part;
    if (typeof id === 'string' && PLAIN_NAME.test(id)) name += name === '' ? id : `.${id}`;
    else name += `[${JSON.stringify(part)}]`;
  }
  return name;
}

const PLAIN_NAME = /^[A-Za-z0-9_-]{1,64}$/;

/** Turns a JSON pointer into a path; a number stays a number where the value is a list. */
function segments(root: unknown, pointer: string): SourcePath {
  const path: (string | number)[] = [];
  for (const part of pointer.split('/').slice(1)) {
    const plain = part.replaceAll('~1', '/').replaceAll('~0', '~');
    path.push(Array.isArray(valueAt(root, path)) ? Number(plain) : plain);
  }
  return path;
}

export function valueAt(root: unknown, path: SourcePath): unknown {
  let current = root;
  for (const part of path) {
    if (Array.isArray(current)) current = (current as unknown[])[Number(part)];
    else if (isRecord(current) && Object.hasOwn(current, part)) current = current[part];
    else return undefined;
  }
  return current;
}

export function isRecord(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** A value as it is shown in messages: JSON, cut to a length that fits a line. */
export function show(value: unknown): string {
  if (value === undefined) return 'nothing';
  const text = beforeSecret(JSON.stringify(value));
  return text.length <= 60 ? text : `${text.slice(0, 57)}...`;
}
