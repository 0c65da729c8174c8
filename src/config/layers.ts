import type { Origin, Reporter } from './diagnostics.js';
import {
  attributeName,
  describeAllowed,
  environmentName,
  flagName,
  parseText,
  type Json,
  type OptionSpec,
} from './option.js';
import { findOption, OPTIONS } from './options.js';
import type { Source, SourcePath } from './source.js';
import { suggest } from './suggest.js';
import { checkValue, isRecord, pathName, show, valueAt } from './validate.js';

/** The effective value of one option, and the values it overrides. */
export interface ResolvedValue {
  /** The concrete path: `replicas.n1.peer`, not `replicas.*.peer`. */
  readonly path: string;
  /** The value; null if the option is unset and has no default. */
  readonly value: Json;
  readonly origin: Origin;
  /** The values of lower layers, the nearest first. The default is not listed. */
  readonly overruled: readonly { readonly value: Json; readonly origin: Origin }[];
}

/** Every option of this topology, by concrete path, in the order of the option table. */
export type ResolvedValues = ReadonlyMap<string, ResolvedValue>;

export type Environment = Readonly<Record<string, string | undefined>>;
/**
 * Flag values, keyed by concrete path or by commander's attribute name (`dataDir`, `replica`, `timingHeartbeatMs`).
 * Strings are parsed as the option's type; other values are used as given.
 */
export type Flags = Readonly<Record<string, Json | undefined>>;

/** One option of this topology: the table's entry, with the name of its replica or keyspace filled in. */
interface ConcreteOption {
  readonly spec: OptionSpec;
  readonly path: string;
  readonly source: SourcePath;
}

/** Maps commander's attribute names to option paths: `replica` to `local`, `timingTickMs` to `timing.tickMs`. */
const PATHS_BY_FLAG: ReadonlyMap<string, string> = new Map(
  OPTIONS.flatMap((spec) => {
    const flag = flagName(spec);
    return flag === null ? [] : [[attributeName(flag), spec.path] as const];
  }),
);

/** KVORUM_ environment variables that are not topology options. */
const FOREIGN_VARIABLES =
  /^KVORUM_(NODE|CA|CERT|KEY|OUTPUT|USER|PASSWORD|(NEW_)?PASSWORD_FILE|TOKEN|TIMEOUT|MIRROR_TO|LAB_PORT|LOCK_(KEY|TOKEN)|DEBUG|TEST_.*|BENCH_.*|CI_.*|SIM_.*)$/;

/**
 * Resolves every option. Flags override the environment, which overrides the file, which overrides defaults. Values in
 * `bad` (from checkFile) count as unset. Reports invalid environment variables and flags.
 */
export function layer(
  source: Source,
  bad: ReadonlySet<string>,
  env: Environment,
  flags: Flags,
  reporter: Reporter,
): ResolvedValues {
  const options = concreteOptions(source);
  const fromEnvironment = readEnvironment(options, env, reporter);
  const fromFlags = readFlags(options, flags, reporter);
  const values = new Map<string, ResolvedValue>();
  for (const option of options) {
    const layers = [fromFile(source, bad, option), fromEnvironment.get(option.path), fromFlags.get(option.path)];
    const given = layers.filter((value) => value !== undefined).reverse();
    const [top, ...overruled] = given;
    const fallback = { value: option.spec.default ?? null, origin: { kind: 'default' } as const };
    values.set(option.path, { path: option.path, ...(top ?? fallback), overruled });
    if (top === undefined) checkRequired(source, bad, option, reporter);
  }
  return values;
}

/** Reports a required option that is missing, unless it or the mapping around it was refused already. */
function checkRequired(source: Source, bad: ReadonlySet<string>, option: ConcreteOption, reporter: Reporter): void {
  if (option.spec.required !== true) return;
  const ancestors = option.source.map((_, at) => pathName(source.value, option.source.slice(0, at + 1)));
  if (bad.has('') || ancestors.some((path) => bad.has(path))) return;
  const { at, excerpt } = source.locate(option.source.slice(0, -1), 'value');
  reporter.report('error', at, `${option.path} is missing: allowed is ${describeAllowed(option.spec)}`, excerpt);
}

interface Given {
  readonly value: Json;
  readonly origin: Origin;
}

function fromFile(source: Source, bad: ReadonlySet<string>, option: ConcreteOption): Given | undefined {
  const value = valueAt(source.value, option.source) as Json | undefined;
  if (value === undefined || bad.has(option.path) || bad.has('')) return undefined;
  return { value, origin: source.locate(option.source, 'value').at };
}

/** Expands the option table for each replica and keyspace, in table order. */
function concreteOptions(source: Source): ConcreteOption[] {
  const expanded = new Set<string>();
  return OPTIONS.flatMap((spec) => {
    const [head = '', star] = spec.path.split('.');
    if (star !== '*') return [{ spec, path: spec.path, source: spec.path.split('.') }];
    if (expanded.has(head)) return [];
    expanded.add(head);
    const members = OPTIONS.filter(({ path }) => path.startsWith(`${head}.*.`));
    return membersOf(source, head).flatMap((member) =>
      members.map((option) => concrete(source, option, [head, member, option.path.split('.')[2] ?? ''])),
    );
  });
}

/** The indexes of the replicas, or the names of the keyspaces (`default` if none is listed). */
function membersOf(source: Source, container: string): (string | number)[] {
  const value = valueAt(source.value, [container]);
  if (container === 'keyspaces' && value === undefined) return ['default'];
  if (container === 'replicas') return Array.isArray(value) ? [...value.keys()] : [];
  return isRecord(value) ? Object.keys(value) : [];
}

function concrete(source: Source, spec: OptionSpec, path: SourcePath): ConcreteOption {
  return { spec, path: pathName(source.value, path), source: path };
}

function readEnvironment(
  options: readonly ConcreteOption[],
  env: Environment,
  reporter: Reporter,
): ReadonlyMap<string, Given> {
  const byName = new Map<string, ConcreteOption[]>();
  for (const option of options.filter(isChangeable)) {
    const name = environmentName(option.path);
    byName.set(name, [...(byName.get(name) ?? []), option]);
  }
  const values = new Map<string, Given>();
  for (const [name, text] of Object.entries(env)) {
    if (!name.startsWith('KVORUM_') || text === undefined || text === '' || FOREIGN_VARIABLES.test(name)) continue;
    const origin: Origin = { kind: 'environment', name };
    const [option, second] = byName.get(name) ?? [];
    if (option === undefined) {
      const near = suggest(name, [...byName.keys()]);
      const hint = near === null ? '' : `; did you mean ${near}?`;
      reporter.report('warning', origin, `no option has this name, it is ignored${hint}`);
    } else if (second !== undefined) {
      reporter.report('error', origin, `this could mean ${option.path} or ${second.path}: use --set instead`);
    } else {
      accept(values, option, parseText(option.spec, text), origin, reporter);
    }
  }
  return values;
}

function readFlags(options: readonly ConcreteOption[], flags: Flags, reporter: Reporter): ReadonlyMap<string, Given> {
  const byPath = new Map(options.filter(isChangeable).map((option) => [option.path, option]));
  const values = new Map<string, Given>();
  for (const [key, flag] of Object.entries(flags)) {
    if (flag === undefined) continue;
    const path = PATHS_BY_FLAG.get(key) ?? key;
    const option = byPath.get(path);
    const spec = findOption(path);
    const name = (spec === undefined ? null : flagName(spec)) ?? `--set ${path}`;
    const origin: Origin = { kind: 'flag', name };
    if (option === undefined) {
      const near = suggest(path, [...byPath.keys()]);
      const hint = near === null ? 'see kvorum config explain' : `did you mean ${near}?`;
      reporter.report('error', origin, `there is no option ${path} in this topology: ${hint}`);
    } else {
      const value = typeof flag === 'string' ? parseText(option.spec, flag) : flag;
      accept(values, option, value, origin, reporter);
    }
  }
  return values;
}

function accept(
  values: Map<string, Given>,
  option: ConcreteOption,
  value: Json,
  origin: Origin,
  reporter: Reporter,
): void {
  const problem = checkValue(option.spec, option.path, value);
  if (problem === null) values.set(option.path, { value, origin });
  else reporter.report('error', origin, problem);
}

/** Whether the environment or a flag may override the option. Replica ids come from the file only. */
function isChangeable(option: ConcreteOption): boolean {
  return option.spec.path !== 'replicas.*.id';
}

/** A value with its place, for messages that name two options: `150 (default)`, `100 (a.yaml:3:9)`. */
export function showGiven(given: { readonly value: Json; readonly origin: Origin }): string {
  const { origin } = given;
  const shown = Array.isArray(given.value) ? `[${given.value.join(', ')}]` : show(given.value);
  if (origin.kind === 'file') return shown;
  return `${shown} (${origin.kind === 'default' ? 'the default' : `${origin.kind} ${origin.name}`})`;
}
