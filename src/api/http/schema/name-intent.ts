import { editDistance } from '../../../config/suggest.js';

/** The location of an unknown name. An unknown member of a body is always refused, and needs an intent only for its hint. */
export interface Place {
  /** False for a read-only route. */
  readonly changes: boolean;
  /** The field names that the route reads at this location. */
  readonly known: readonly string[];
  /** Whether the request has the given name at this location. */
  readonly has: (name: string) => boolean;
}

/** Unknown names above this length are not compared with any field. */
const NAME_LENGTH_MAX = 40;
/** Common names that happen to be one letter from a field. */
const ORDINARY_WORDS: ReadonlySet<string> = new Set([
  'expectedby',
  'content',
  'contact',
  'reason',
  'state',
  'case',
  'when',
  'post',
]);
/** Suffixes that clients append to a field's name, or leave out of it, and still mean the field. */
const SUFFIX = /(?:ms|millis|milliseconds|s|secs?|seconds|level|no|num|number)$/;

/** Removes case and separators from a name: `ttlMs` and `TTL-MS` become `ttlms`. */
function fold(name: string): string {
  return name.toLowerCase().replaceAll(/[-_.\s]/g, '');
}

/**
 * The known name that `name` is a misspelling of, or null. Stricter than the suggestions for topology files, since a match refuses a
 * request: one mistake from four letters on, two from nine on, and in shorter names only swapped letters.
 */
export function nearMiss(name: string, known: readonly string[]): string | null {
  if (name.length > NAME_LENGTH_MAX) return null;
  const written = fold(name);
  if (ORDINARY_WORDS.has(written)) return null;
  const stem = written.replace(SUFFIX, '');
  const isMeant = (field: string): boolean => {
    if ([written, stem].some((each) => each === field || each === field.replace(SUFFIX, ''))) return true;
    const length = Math.max(written.length, field.length);
    const mistakes = length >= 9 ? 2 : 1;
    if (length < 3 || Math.abs(written.length - field.length) > mistakes) return false;
    if (length === 3 && sorted(written) !== sorted(field)) return false;
    return editDistance(written, field) <= mistakes;
  };
  return known.find((field) => isMeant(fold(field))) ?? null;
}

function sorted(letters: string): string {
  return letters.split('').sort().join('');
}

/** A family of names with which clients of other stores, or of other routes, request a feature. */
interface Intent {
  /** Matches the folded name. */
  readonly names: RegExp;
  /** The field to suggest instead, if the route has it. */
  readonly field?: string;
  /** Restricts the intent to some locations or values. By default it applies to every route of its list. */
  readonly applies?: (place: Place, value: unknown) => boolean;
}

const isOff = (value: unknown): boolean => value === false || value === 'false';
const isOn = (_place: Place, value: unknown): boolean => !isOff(value);

/** Returns a predicate for locations at which one of these fields is read. */
function beside(...fields: readonly string[]): (place: Place) => boolean {
  return ({ known }) => fields.some((field) => known.includes(field));
}

/** Builds the intent for synonyms of a field, in a request that lacks the field itself. */
function synonyms(field: string, names: RegExp): Intent {
  return { names, field, applies: ({ has, known }) => known.includes(field) && !has(field) };
}

const writesKeys = beside('client_id', 'key', 'entries');

const EXPIRY =
  /^(?:key|value|item|entry)?(?:p?ttl|p?expir|timetolive|lifetime|maxage|validuntil|validfor)|ttl(?:ms|millis|s|secs?|seconds)?$|^(?:[ep]x(?:at)?|(?:exp|tll|tlt)(?:at|in)?(?:ms|s|secs?|seconds)?|lease(?:id)?)$/;
/** The values with which other stores say that a key does not expire. */
const NEVER: ReadonlySet<unknown> = new Set([false, 'false', 0, '0', -1, '-1', 'never']);

/** True for `"expires": 0` and the like, which are safe to ignore. */
export function asksForNoExpiry(name: string, value: unknown): boolean {
  return NEVER.has(value) && name.length <= NAME_LENGTH_MAX && EXPIRY.test(fold(name));
}

const isListing = beside('limit', 'cursor');
const isWatch = beside('from', 'after');

/** The intents on routes that only read. An ignored one would answer with other data than the client has asked for. */
const READ_INTENTS: readonly Intent[] = [
  // Names for a past state, or for the start of a watch.
  {
    names: /^(?:(?:start|from|at|min|max)?(?:mod|create)?rev(?:ision)?|(?:at|start|wait)?index|(?:at)?version)$/,
    field: 'from',
  },
  { names: /^(?:at(?:time|ms)?|asof.*|since|snapshot|history)$/, field: 'from', applies: isOn },
  // Names for guarantees that this API requests in another way.
  {
    names: /^(?:quorum|consistent|linearizable|strong|readquorum|readconcern)$/,
    field: 'consistency',
    applies: (place, value) => beside('consistency', 'keys')(place) && !isOff(value),
  },
  { names: /^(?:wait|watch)$/, applies: (place, value) => !isWatch(place) && isOn(place, value) },
  // Names for other keys, or another order, than the request would list.
  {
    names: /^(?:rangeend|recurs(?:e|ive)|match|pattern|filter|offset|skip)$/,
    applies: (_place, value) => !isOff(value) && value !== '0',
  },
  {
    names: /^(?:desc(?:ending)?|sort(?:order|target|by)?|order(?:by)?)$/,
    field: 'reverse',
    applies: (place, value) => isListing(place) && !/^(?:false|asc|key|none)/i.test(String(value)),
  },
];

const INTENTS: readonly Intent[] = [
  // Names for expiry.
  { names: EXPIRY, field: 'ttl_ms' },
  // Names for conditions.
  { names: /^(?:if(?:$|match|no|exist|absent|present|missing|rev|version|value|eq|unmod)|onlyif|unless)/ },
  { names: /^expect(?:ed|s|ing)?(?:$|val|rev|ver|etag|index|mod|create|exist|absent|old|prev|current|base64)/ },
  { names: /^(?:prev(?:ious)?(?:exist|index|value|rev|version)|(?:pre)?conditions?$|compare$|cas$|exists$)/ },
  { names: /^(?:[nx]x|createonly|must(?:not)?exist|prevkv)$/, applies: isOn },
  { names: /^(?:overwrite|replace|upsert)$/, applies: (place, value) => writesKeys(place) && isOff(value) },
  { names: /^(?:(?:mod)?rev(?:ision)?|etag)$/, applies: writesKeys },
  // Names for a dry run, which would otherwise be carried out.
  { names: /^(?:dryrun|validateonly|checkonly|preview|simulate)$/, field: 'dry_run', applies: isOn },
  // Names that ask for other keys, or another operation, than the request would change.
  { names: /^keyspace$/ },
  {
    names: /^(?:prefix|rangeend|recurs(?:e|ive)|append|incr(?:ement)?|delete)$/,
    applies: (place, value) => writesKeys(place) && !isOff(value),
  },
  { names: /^op$/, applies: (place, value) => beside('value')(place) && value !== 'put' && value !== 'set' },
  { names: /^encoding$/, field: 'value_base64', applies: (place, value) => writesKeys(place) && value === 'base64' },
  { names: /^base64$/, field: 'value_base64', applies: (place, value) => writesKeys(place) && !isOff(value) },
  // Names for guarantees that this API requests in another way.
  {
    names: /^(?:w|acks|quorum|writequorum|writeconcern|durability)$/,
    field: 'consistency',
    applies: writesKeys,
  },
  { names: /^(?:session|sessiontoken|causalmetadata|idempotencykey)$/, applies: writesKeys },
  synonyms('seq', /^sequence(?:no|number)?$/),
  // Names on administrative routes.
  synonyms('target', /^(?:to|id|node|replica|member|leader|transferee)$/),
  { names: /^(?:target|to|node|replica)$/, applies: beside('force') },
  { names: /^(?:roles?|key|prefix|partitions?|into)$/, applies: ({ known }) => known.length === 0 },
  synonyms('write_quorum', /^(?:w|quorum)$/),
  synonyms('promote', /^(?:(?:is)?learner|voter)$/),
  {
    names:
      /^(?:engine|partitions|replicas|replicationfactor|conflicts|writequorum|reads|writes|leader|database|maxbytes|eviction)$/,
    field: 'options',
    applies: beside('options'),
  },
  synonyms('role', /^(?:grants?|permissions?|admin)$/),
  synonyms('password', /^(?:pass|passwd|pwd)$/),
  { names: /^(?:disabled|readonly)$/, applies: (place, value) => beside('role', 'label')(place) && !isOff(value) },
  {
    names: /^(?:denied|deny|commands|channels)$/,
    applies: (place, value) => beside('role', 'label')(place) && !isOff(value),
  },
  { names: /^(?:roles?|grants?|scopes?|prefix)$/, applies: beside('label') },
];

/**
 * Detects an unknown name that requests something which would not happen; null otherwise. `instead` is the field to
 * suggest, if any.
 */
export function unmetRequest(name: string, value: unknown, place: Place): { readonly instead: string | null } | null {
  if (name.length > NAME_LENGTH_MAX) return null;
  const written = fold(name);
  const intents = place.changes ? INTENTS : READ_INTENTS;
  const intent = intents.find(({ applies, names }) => names.test(written) && (applies?.(place, value) ?? true));
  if (intent === undefined) return null;
  return { instead: place.known.find((field) => field === intent.field) ?? null };
}
