/** The subcommands of CLIENT for client-side caching. Their errors are those of Redis 7.4. */
import { anyNumberWithToken, integer, oneOf, optional, string, word } from '../../../commands/syntax.js';
import { shareName, trackerOf, type Client } from '../client.js';
import { NOT_AN_INTEGER, overShare, SYNTAX_ERROR } from '../replies.js';
import type { ReplyWriter } from '../reply-writer.js';
import type { Request } from '../request.js';
import type { Tracker, TrackingOptions } from '../tracking/tracker.js';
import { cString, type Subcommand } from './subcommands.js';

/** The bounds of one connection. Each CLIENT TRACKING sorts all of its prefixes, to find overlaps. */
const PREFIXES = { countMax: 1024, bytesMax: 1024 } as const;
const SWITCHES = ['bcast', 'optin', 'optout', 'noloop'] as const;
const OFF_FIRST = 'before disabling tracking for this client, and then re-enabling it with a different mode.';

interface Asked {
  readonly switches: Set<(typeof SWITCHES)[number]>;
  readonly prefixes: string[];
  redirect: Client | null;
}

/** Parses the options, or returns the error line. Only an administrator may redirect to another user's connection. */
function parse(client: Client, request: Request): Asked | string {
  const asked: Asked = { switches: new Set(), prefixes: [], redirect: null };
  for (let at = 3; at < request.count; at++) {
    const name = SWITCHES.find((each) => request.is(at, each));
    if (name !== undefined) asked.switches.add(name);
    else if (at + 1 === request.count) return SYNTAX_ERROR.message;
    else if (request.is(at, 'prefix')) asked.prefixes.push(request.byteString(++at));
    else if (!request.is(at, 'redirect')) return SYNTAX_ERROR.message;
    else if (asked.redirect !== null) return 'ERR A client can only redirect to a single other client';
    else {
      const id = request.integer(++at);
      if (id === null) return NOT_AN_INTEGER.message;
      const target = [...client.server.clients()].find((other) => other.id === Number(id));
      if (target === undefined || !(client.principal.unlimited || shareName(target) === shareName(client)))
        return 'ERR The client ID you want redirect to does not exist';
      asked.redirect = target;
    }
  }
  return asked;
}

function modeError({ prefixes, switches }: Asked, before: TrackingOptions['mode'] | undefined): string | null {
  const [isBroadcast, optsIn, optsOut] = [switches.has('bcast'), switches.has('optin'), switches.has('optout')];
  if (!isBroadcast && prefixes.length > 0) return 'ERR PREFIX option requires BCAST mode to be enabled';
  if (before !== undefined && isBroadcast !== (before === 'bcast'))
    return `ERR You can't switch BCAST mode on/off ${OFF_FIRST}`;
  if (isBroadcast && (optsIn || optsOut)) return 'ERR OPTIN and OPTOUT are not compatible with BCAST';
  if (optsIn && optsOut) return "ERR You can't specify both OPTIN mode and OPTOUT mode";
  const isReversed = (optsIn && before === 'optout') || (optsOut && before === 'optin');
  return isReversed ? `ERR You can't switch OPTIN/OPTOUT mode ${OFF_FIRST}` : null;
}

/** The prefixes that overlap another. Comparing all pairs of long ones would stall the replica. */
function overlappingOf(prefixes: readonly string[]): Set<string> {
  const overlapping = new Set<string>();
  let shortest: string | null = null;
  for (const prefix of prefixes.toSorted()) {
    if (shortest !== null && prefix.startsWith(shortest)) overlapping.add(shortest).add(prefix);
    else shortest = prefix;
  }
  return overlapping;
}

function prefixError(given: readonly string[], existing: readonly string[]): string | null {
  const { bytesMax, countMax } = PREFIXES;
  if (given.length + existing.length > countMax || given.some(({ length }) => length > bytesMax))
    return `ERR A client tracks at most ${countMax} prefixes of at most ${bytesMax} bytes`;
  const overlapping = overlappingOf([...given, ...existing]);
  for (const [at, prefix] of given.entries()) {
    if (!overlapping.has(prefix)) continue;
    const overlaps = (other: string): boolean => other.startsWith(prefix) || prefix.startsWith(other);
    const old = existing.find(overlaps);
    const other = old ?? given.slice(at + 1).find(overlaps);
    if (other === undefined) continue;
    const which = `${old === undefined ? 'another provided' : 'an existing'} prefix '${cString(other)}'`;
    return `ERR Prefix '${cString(prefix)}' overlaps with ${which}. Prefixes for a single client must not overlap.`;
  }
  return null;
}

function prefixesOf(tracker: Tracker | undefined): string[] {
  return [...(tracker?.prefixes ?? [])].sort();
}

function enable(client: Client, asked: Asked): string | null {
  const { prefixes, redirect, switches } = asked;
  const before = trackerOf(client);
  const error = modeError(asked, before?.options?.mode) ?? prefixError(prefixes, prefixesOf(before));
  if (error !== null) return error;
  const mode = (['bcast', 'optin', 'optout'] as const).find((each) => switches.has(each)) ?? 'default';
  const tracker = client.server.startTracking().open(client, shareName(client));
  const added = mode === 'bcast' && prefixes.length === 0 ? [''] : prefixes;
  const exceeded = tracker.enable({ mode, noLoop: switches.has('noloop'), redirect }, added);
  return exceeded && overShare('tracked prefixes', exceeded).message;
}

function tracking(client: Client, request: Request, out: ReplyWriter): void {
  const asked = parse(client, request);
  if (typeof asked === 'string') return out.error(asked);
  const isOff = request.is(2, 'off');
  if (isOff) trackerOf(client)?.disable();
  const error = isOff ? null : request.is(2, 'on') ? enable(client, asked) : SYNTAX_ERROR.message;
  if (error === null) out.ok();
  else out.error(error);
}

function caching(client: Client, request: Request, out: ReplyWriter): void {
  const tracker = trackerOf(client);
  const [answer, mode] = request.is(2, 'yes') ? ['yes', 'optin'] : ['no', 'optout'];
  if (!tracker?.options) {
    out.error(
      'ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled',
    );
  } else if (!request.is(2, answer)) out.error(SYNTAX_ERROR.message);
  else if (tracker.options.mode === mode) {
    tracker.isException = true;
    out.ok();
  } else {
    out.error(
      `ERR CLIENT CACHING ${answer.toUpperCase()} is only valid when tracking is enabled in ${mode.toUpperCase()} mode.`,
    );
  }
}

function flagsOf(tracker: Tracker | undefined): readonly string[] {
  if (!tracker?.options) return ['off'];
  const { mode, noLoop } = tracker.options;
  const exception = tracker.isException && mode !== 'default' && (mode === 'optin' ? 'caching-yes' : 'caching-no');
  const flags = [
    'on',
    mode !== 'default' && mode,
    exception,
    noLoop && 'noloop',
    tracker.isRedirectBroken && 'broken_redirect',
  ];
  return flags.filter((flag) => flag !== false);
}

function trackingInfo(client: Client, _request: Request, out: ReplyWriter): void {
  const tracker = trackerOf(client);
  const [flags, prefixes] = [flagsOf(tracker), prefixesOf(tracker)];
  out.map(3);
  out.text('flags');
  out.set(flags.length);
  for (const flag of flags) out.text(flag);
  out.text('redirect');
  out.integer(tracker?.redirectId ?? -1);
  out.text('prefixes');
  out.array(prefixes.length);
  for (const prefix of prefixes) out.byteString(prefix);
}

const FACTS = { flags: ['noscript', 'loading', 'stale'], since: '6.0.0' } as const;

export const TRACKING_SUBCOMMANDS: readonly Subcommand[] = [
  {
    ...FACTS,
    name: 'client|caching',
    arity: 3,
    arguments: [oneOf('mode', [word('YES'), word('NO')])],
    summary: 'Choose whether the keys of the next request are tracked',
    help: ['(YES|NO)', 'Track the keys of the next command in the mode OPTIN, or leave them out in the mode OPTOUT.'],
    run: caching,
  },
  {
    ...FACTS,
    name: 'client|getredir',
    arity: 2,
    summary: 'Get tracking notifications redirection client ID if any',
    help: ['', 'Return the ID of the connection that gets the invalidations: 0 for this one, -1 if tracking is off.'],
    run: (client, _request, out) => out.integer(trackerOf(client)?.redirectId ?? -1),
  },
  {
    ...FACTS,
    name: 'client|tracking',
    arity: -3,
    arguments: [
      oneOf('status', [word('ON'), word('OFF')]),
      optional(integer('client-id', 'REDIRECT')),
      anyNumberWithToken(string('prefix', 'PREFIX')),
      ...SWITCHES.map((name) => optional(word(name.toUpperCase()))),
    ],
    summary: 'Turn the invalidation of a client-side cache on or off',
    help: [
      '(ON|OFF) [REDIRECT <id>] [BCAST] [PREFIX <prefix> [...]] [OPTIN] [OPTOUT] [NOLOOP]',
      'Send an invalidation when a key changes that this connection has read, or with BCAST that has a prefix.',
    ],
    run: tracking,
  },
  {
    ...FACTS,
    name: 'client|trackinginfo',
    arity: 2,
    since: '6.2.0',
    summary: 'Return information about server assisted client side caching for the current connection',
    help: ['', 'Report the tracking options of the current connection.'],
    run: trackingInfo,
  },
];
