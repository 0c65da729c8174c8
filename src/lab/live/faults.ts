import { unreachable } from '../../base/assert.js';
import { KvorumError } from '../../base/errors/error.js';
import { suggest } from '../../config/suggest.js';
import { ORDERED_ENGINES, type OrderedEngine } from './documents.js';

/** The fault language, common to the page, the command line, scenarios and saved timelines. */

/** A link delay above the handshake timeout of peer links would be a partition. */
const DELAY_MS_MAX = 2000;
/** One year either way, which keeps every shifted clock a plausible date. */
const CLOCK_SECONDS_MAX = 365 * 24 * 3600;
/** The length of the longest fault: two lists of all replicas, with the longest ids. */
const FAULT_CHARS_MAX = 2000;

/** The arguments and the effect of each verb. */
export const VERBS = {
  kill: { usage: '<replicas>', help: 'End the process with SIGKILL; the data directory stays' },
  pause: { usage: '<replicas>', help: 'Freeze the process; its connections stay open' },
  resume: { usage: '<replicas>', help: 'Continue a paused replica' },
  restart: { usage: '<replicas>', help: 'Start a replica again; a wiped one is rebuilt from its peers' },
  wipe: { usage: '<replicas>', help: 'Kill the process and delete its data directory' },
  corrupt: { usage: '<replicas>', help: 'Flip a bit in the stored data of the raft keyspace' },
  partition: { usage: '<replicas> [others]', help: 'Cut the links to the others (default: to all other replicas)' },
  delay: { usage: '<replicas> [others] <ms>', help: 'Delay the links to the others, each way' },
  drop: { usage: '<replicas> [others] <percent>', help: 'Lose packets on the links to the others' },
  heal: { usage: '[replicas] [others]', help: 'End partitions, delays and losses (default: of all links)' },
  clock: { usage: '<replicas> <seconds>', help: 'Set the offset of the wall clock; 0 corrects it' },
  lead: { usage: '<replica> [raft|semisync]', help: 'Transfer leadership (default: of both engines)' },
  quorum: { usage: '<followers>', help: 'Set the write quorum of the semisync keyspace' },
  repair: { usage: '', help: 'End all faults: heal, resume, restart, and correct the clocks' },
} as const;

export type Verb = keyof typeof VERBS;

/** Replica names, in topology order. */
export type Names = readonly string[];

export type Fault =
  | { readonly verb: 'kill' | 'pause' | 'resume' | 'restart' | 'wipe' | 'corrupt'; readonly replicas: Names }
  | { readonly verb: 'partition' | 'heal'; readonly replicas: Names; readonly others: Names | null }
  | { readonly verb: 'heal' }
  | {
      readonly verb: 'delay' | 'drop';
      readonly replicas: Names;
      readonly others: Names | null;
      readonly amount: number;
    }
  | { readonly verb: 'clock'; readonly replicas: Names; readonly seconds: number }
  | { readonly verb: 'lead'; readonly replica: string; readonly engine: OrderedEngine | null }
  | { readonly verb: 'quorum'; readonly followers: number }
  | { readonly verb: 'repair' };

/** The targets that a fault's text may name. */
export interface Targets {
  readonly replicas: readonly { readonly name: string; readonly id: string; readonly region: string | null }[];
  /** The raft leader, for the word `leader`. */
  readonly leader: string | null;
}

/** Parses a fault such as `delay eu,n3 200`. Throws bad_request, unknown_replica or no_leader. */
export function parseFault(text: string, targets: Targets): Fault {
  if (text.length > FAULT_CHARS_MAX) throw invalid(`A fault has at most ${FAULT_CHARS_MAX} characters`);
  const [word = '', ...words] = text.trim().split(/\s+/);
  const verb = verbNamed(word);
  const parts = VERBS[verb].usage.match(/[<[]/g) ?? [];
  if (words.length > parts.length || words.length < parts.filter((part) => part === '<').length) {
    throw invalid(`Write: ${verb} ${VERBS[verb].usage}`.trimEnd());
  }
  const [first = '', second] = words;
  const last = words.at(-1) ?? '';
  switch (verb) {
    case 'kill':
    case 'pause':
    case 'resume':
    case 'restart':
    case 'wipe':
    case 'corrupt':
      return { verb, replicas: namesOf(first, targets) };
    case 'partition':
    case 'heal':
      return verb === 'heal' && words.length === 0 ? { verb } : { verb, ...sidesOf(first, second, targets) };
    case 'delay':
    case 'drop': {
      const amount = verb === 'delay' ? numberOf(last, 'ms', 0, DELAY_MS_MAX) : numberOf(last, '%', 0, 100);
      return { verb, ...sidesOf(first, words.length === 3 ? second : undefined, targets), amount };
    }
    case 'clock': {
      const seconds = numberOf(last, 's', -CLOCK_SECONDS_MAX, CLOCK_SECONDS_MAX);
      return { verb, replicas: namesOf(first, targets), seconds };
    }
    case 'lead':
      return parseLead(first, second, targets);
    case 'quorum':
      return { verb, followers: numberOf(last, '', 1, targets.replicas.length - 1) };
    case 'repair':
      return { verb };
    default:
      return unreachable(verb);
  }
}

/**
 * Formats a fault with the names of its replicas in place of regions and roles, so that a replay hits the same ones.
 */
export function formatFault(fault: Fault): string {
  const words: (string | number)[] = [fault.verb];
  if ('replicas' in fault) words.push(fault.replicas.join(','));
  if ('others' in fault && fault.others !== null) words.push(fault.others.join(','));
  if ('amount' in fault) words.push(`${fault.amount}${fault.verb === 'delay' ? 'ms' : '%'}`);
  if (fault.verb === 'clock') words.push(`${fault.seconds > 0 ? '+' : ''}${fault.seconds}s`);
  if (fault.verb === 'lead') words.push(fault.replica, ...(fault.engine === null ? [] : [fault.engine]));
  if (fault.verb === 'quorum') words.push(fault.followers);
  return words.join(' ');
}

function verbNamed(word: string): Verb {
  if (Object.hasOwn(VERBS, word)) return word as Verb;
  const verbs = Object.keys(VERBS);
  const near = suggest(word, verbs);
  throw invalid(
    `${JSON.stringify(word)} is no fault: ${near === null ? `use ${verbs.join(', ')}` : `did you mean ${near}?`}`,
  );
}

function parseLead(word: string, engineWord: string | undefined, targets: Targets): Fault {
  const [replica, another] = namesOf(word, targets);
  if (replica === undefined || another !== undefined) throw invalid('Only one replica can lead');
  const engine = ORDERED_ENGINES.find((each) => each === engineWord) ?? null;
  if (engine === null && engineWord !== undefined) throw invalid('Only raft and semisync have a leader');
  return { verb: 'lead', replica, engine };
}

function sidesOf(one: string, other: string | undefined, targets: Targets): { replicas: Names; others: Names | null } {
  const replicas = namesOf(one, targets);
  const others = other === undefined ? null : namesOf(other, targets);
  const both = others?.find((name) => replicas.includes(name));
  if (both !== undefined) throw invalid(`${both} is on both sides`);
  return { replicas, others };
}

/** Resolves a comma-separated list of replicas, regions, `leader` and `all`. A replica's name wins over the others. */
function namesOf(list: string, { leader, replicas }: Targets): Names {
  const named = list.split(',').flatMap((word) => {
    const replica = replicas.find(({ id, name }) => name === word || id === word);
    if (replica !== undefined) return [replica.name];
    const several = replicas.filter(({ region }) => region === word || word === 'all');
    if (several.length > 0) return several.map(({ name }) => name);
    if (word === 'leader') {
      if (leader === null) throw new KvorumError('no_leader', 'The raft keyspace has no leader at the moment');
      return [leader];
    }
    const known = new Set([...replicas.map(({ name }) => name), ...replicas.flatMap(({ region }) => region ?? [])]);
    const detail = `${JSON.stringify(word)} is no replica or region: use ${[...known].join(', ')}, leader or all`;
    throw new KvorumError('unknown_replica', detail);
  });
  return replicas.map(({ name }) => name).filter((name) => named.includes(name));
}

/** Parses a whole number, which may be followed by its unit. */
function numberOf(word: string, unit: string, min: number, max: number): number {
  const digits = word.endsWith(unit) ? word.slice(0, word.length - unit.length) : word;
  const value = Number(digits);
  if (/^[+-]?\d+$/.test(digits) && value >= min && value <= max) return value;
  throw invalid(`${JSON.stringify(word)} is not a whole number from ${min}${unit} to ${max}${unit}`);
}

function invalid(detail: string): KvorumError {
  return new KvorumError('bad_request', detail);
}
