import { imitatesSentinel, RESERVED_CHANNEL } from '../../../base/sentinel-events.js';
import { arityMatches } from '../../../commands/facts.js';
import { anyNumber, multiple, optional, pattern, string } from '../../../commands/syntax.js';
import type { CallRequest } from '../../../kv/types.js';
import { stepsPerByte } from '../../../replica/streams/pubsub/costs.js';
import { PUBLISHED_BYTES_MAX } from '../../../replica/streams/pubsub/pubsub.js';
import { channelMatcher, type SubscriptionKind } from '../../../replica/streams/pubsub/subscriptions.js';
import { shareName, type Client } from '../client.js';
import { subcommandNamed } from '../metadata.js';
import { checkPattern, spendSteps } from '../patterns.js';
import { Refusal } from '../replies.js';
import type { ReplyWriter } from '../reply-writer.js';
import type { Request } from '../request.js';
import type { LocalCommand, RespCommand } from './command.js';
import { container, type Subcommand } from './subcommands.js';

/** The commands that a subscribed RESP2 client may send, because RESP2 cannot tell messages from replies. */
const WHILE_SUBSCRIBED: ReadonlySet<string> = new Set([
  'subscribe',
  'unsubscribe',
  'psubscribe',
  'punsubscribe',
  'ssubscribe',
  'sunsubscribe',
  'ping',
  'quit',
  'reset',
]);

/** Refuses a command that a subscribed client may not send. A malformed subcommand gets its own error instead. */
export function refusedWhileSubscribed(client: Client, command: RespCommand, request: Request): Refusal | null {
  if (client.version === 3 || WHILE_SUBSCRIBED.has(command.name)) return null;
  const isContainer = command.subcommands !== undefined && request.count > 1;
  const run = isContainer ? subcommandNamed(command, request) : command;
  if (run === undefined || !arityMatches(run.arity, request.count)) return null;
  return new Refusal(
    `ERR Can't execute '${run.name}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context`,
  );
}

/** Holds a script or transaction that may publish at another replica until the client's earlier messages have arrived. */
export function awaitOwnMessages(client: Client, { group, kind, name }: RespCommand): Promise<void> | null {
  const { keyspace, subscriber, transaction } = client;
  const mayPublish = transaction === null ? group === 'scripting' : name === 'exec' && transaction.mayPublish;
  if (!mayPublish || kind !== 'write' || !subscriber.hasPublished) return null;
  const runsHere = keyspace.partitions === undefined && (!keyspace.can.order || keyspace.leader()?.isSelf === true);
  return runsHere ? null : subscriber.awaitDelivery();
}

/** The subscription count in a confirmation. Shard channels are counted separately. */
function countOf({ subscriber }: Client, kind: SubscriptionKind): number {
  return kind === 'shard' ? subscriber.count('shard') : subscriber.count('channel') + subscriber.count('pattern');
}

const WORDS: Readonly<Record<SubscriptionKind, string>> = {
  channel: 'subscribe',
  pattern: 'psubscribe',
  shard: 'ssubscribe',
};

function confirm(client: Client, out: ReplyWriter, kind: SubscriptionKind, word: string, name: string | null): void {
  out.push(3);
  out.text(word);
  if (name === null) out.nil();
  else out.byteString(name);
  out.integer(countOf(client, kind));
}

function subscribe(kind: SubscriptionKind): LocalCommand['run'] {
  return (client, request, out) => {
    const names = request.byteStrings();
    const longest = kind === 'pattern' ? names.reduce((most, { length }) => Math.max(most, length), 0) : 0;
    const refusal =
      checkPattern(longest) ??
      client.subscriber.subscribe(kind, names, shareName(client), (name) =>
        confirm(client, out, kind, WORDS[kind], name),
      );
    if (refusal !== null) return out.error(refusal.message);
    client.announceSubscriptions();
    client.server.sentinel.onSubscribe(names);
  };
}

/** UNSUBSCRIBE and its variants. Without arguments they end all subscriptions of their kind. */
function unsubscribe(kind: SubscriptionKind): LocalCommand['run'] {
  const word = WORDS[kind].replace('sub', 'unsub');
  return (client, request, out) => {
    const names = request.count > 1 ? request.byteStrings() : client.subscriber.names(kind);
    for (const name of names) {
      client.subscriber.unsubscribe(kind, name);
      confirm(client, out, kind, word, name);
    }
    if (names.length === 0) confirm(client, out, kind, word, null);
    else client.announceSubscriptions();
  };
}

function publish(kind: 'channel' | 'shard'): LocalCommand['run'] {
  return (client, request, out) => {
    if (request.byteLength(1) + request.byteLength(2) > PUBLISHED_BYTES_MAX) {
      out.error(`ERR Channel and message have more than ${PUBLISHED_BYTES_MAX} bytes`);
      return;
    }
    const { pubsub } = client.server;
    const refusal =
      kind === 'shard' ? null : spendSteps(client, pubsub.subscriptions.matchSteps(request.byteLength(1)));
    if (refusal !== null) return out.error(refusal.message);
    const message = { kind, channel: request.byteString(1), payload: request.bytes(2) };
    if (imitatesSentinel(message)) out.error(RESERVED_CHANNEL);
    else out.integer(client.subscriber.publish(message));
  };
}

/** A queued PUBLISH or SPUBLISH as a call of its transaction; null if the command would refuse the message. */
export function publishCall(name: string, request: Request): CallRequest | null {
  const isRefused =
    request.byteLength(1) + request.byteLength(2) > PUBLISHED_BYTES_MAX ||
    imitatesSentinel({ kind: name === 'publish' ? 'channel' : 'shard', channel: request.byteString(1) });
  return isRefused ? null : { name, args: [request.bytes(1), request.bytes(2)] };
}

const FACTS = { flags: ['pubsub', 'loading', 'stale'] } as const;

function listNames(kind: SubscriptionKind): Subcommand['run'] {
  return (client, request, out) => {
    const { principal, server } = client;
    const all = [...server.pubsub.subscriptions.names(kind)].filter((name) => principal.rights.hears(name));
    const pattern = request.count === 3 ? request.byteString(2) : '*';
    const bytes = all.reduce((sum, { length }) => sum + length, 0);
    // Each name costs a step, even if the pattern needs no matching.
    const refusal = checkPattern(pattern.length) ?? spendSteps(client, all.length + bytes * stepsPerByte(pattern));
    if (refusal !== null) return out.error(refusal.message);
    const names = all.filter(channelMatcher(pattern));
    out.array(names.length);
    for (const name of names) out.byteString(name);
  };
}

/** A channel that the user may not read has no subscribers, as far as that user can tell. */
function listCounts(kind: SubscriptionKind): Subcommand['run'] {
  return ({ principal, server: { pubsub } }: Client, request: Request, out: ReplyWriter) => {
    out.array((request.count - 2) * 2);
    for (let at = 2; at < request.count; at++) {
      const name = request.byteString(at);
      out.byteString(name);
      out.integer(principal.rights.hears(name) ? pubsub.subscriptions.subscribers(kind, name) : 0);
    }
  };
}

const SUBCOMMANDS: readonly Subcommand[] = [
  {
    ...FACTS,
    name: 'pubsub|channels',
    arity: -2,
    arguments: [optional(pattern('pattern'))],
    since: '2.8.0',
    summary: 'List active channels',
    help: ['[<pattern>]', "Return the currently active channels matching a <pattern> (default: '*')."],
    run: listNames('channel'),
  },
  {
    ...FACTS,
    name: 'pubsub|numpat',
    arity: 2,
    since: '2.8.0',
    summary: 'Get the count of unique patterns pattern subscriptions',
    help: ['', 'Return number of subscriptions to patterns.'],
    run: ({ server: { pubsub } }, _request, out) => out.integer(pubsub.subscriptions.size('pattern')),
  },
  {
    ...FACTS,
    name: 'pubsub|numsub',
    arity: -2,
    arguments: [anyNumber(string('channel'))],
    since: '2.8.0',
    summary: 'Get the count of subscribers for channels',
    help: [
      '[<channel> ...]',
      'Return the number of subscribers for the specified channels, excluding',
      'pattern subscriptions(default: no channels).',
    ],
    run: listCounts('channel'),
  },
  {
    ...FACTS,
    name: 'pubsub|shardchannels',
    arity: -2,
    arguments: [optional(pattern('pattern'))],
    since: '7.0.0',
    summary: 'List active shard channels',
    help: ['[<pattern>]', "Return the currently active shard level channels matching a <pattern> (default: '*')."],
    run: listNames('shard'),
  },
  {
    ...FACTS,
    name: 'pubsub|shardnumsub',
    arity: -2,
    arguments: [anyNumber(string('shardchannel'))],
    since: '7.0.0',
    summary: 'Get the count of subscribers for shard channels',
    help: ['[<shardchannel> ...]', 'Return the number of subscribers for the specified shard level channel(s)'],
    run: listCounts('shard'),
  },
];

/** Pub/sub commands are barriers, so that replies and messages stay in one order. */
function command(
  facts: Pick<LocalCommand, 'name' | 'arity' | 'arguments' | 'hasEffect' | 'since' | 'summary' | 'run'>,
): LocalCommand {
  return {
    kind: 'barrier',
    flags: ['pubsub', 'noscript', 'loading', 'stale'],
    keys: [0, 0, 0],
    group: 'pubsub',
    isCheap: true,
    ...facts,
  };
}

function subscription(facts: Parameters<typeof command>[0]): LocalCommand {
  return { ...command(facts), sendsMessages: true };
}

const SHARD_KEYS = { keys: [1, -1, 1] } as const;
const PUBLISH_FLAGS = { flags: ['pubsub', 'loading', 'stale', 'fast'] } as const;

export const PUBSUB_COMMANDS: readonly RespCommand[] = [
  subscription({
    name: 'subscribe',
    arity: -2,
    arguments: [multiple(string('channel'))],
    since: '2.0.0',
    summary: 'Listen for messages published to the given channels',
    run: subscribe('channel'),
  }),
  subscription({
    name: 'unsubscribe',
    arity: -1,
    arguments: [anyNumber(string('channel'))],
    since: '2.0.0',
    summary: 'Stop listening for messages posted to the given channels',
    run: unsubscribe('channel'),
  }),
  subscription({
    name: 'psubscribe',
    arity: -2,
    arguments: [multiple(pattern('pattern'))],
    since: '2.0.0',
    summary: 'Listen for messages published to channels matching the given patterns',
    run: subscribe('pattern'),
  }),
  subscription({
    name: 'punsubscribe',
    arity: -1,
    arguments: [anyNumber(pattern('pattern'))],
    since: '2.0.0',
    summary: 'Stop listening for messages posted to channels matching the given patterns',
    run: unsubscribe('pattern'),
  }),
  {
    ...subscription({
      name: 'ssubscribe',
      arity: -2,
      arguments: [multiple(string('shardchannel'))],
      since: '7.0.0',
      summary: 'Listen for messages published to the given shard channels',
      run: subscribe('shard'),
    }),
    ...SHARD_KEYS,
  },
  {
    ...subscription({
      name: 'sunsubscribe',
      arity: -1,
      arguments: [anyNumber(string('shardchannel'))],
      since: '7.0.0',
      summary: 'Stop listening for messages posted to the given shard channels',
      run: unsubscribe('shard'),
    }),
    ...SHARD_KEYS,
  },
  {
    ...command({
      name: 'publish',
      arity: 3,
      arguments: [string('channel'), string('message')],
      hasEffect: true,
      since: '2.0.0',
      summary: 'Post a message to a channel',
      run: publish('channel'),
    }),
    ...PUBLISH_FLAGS,
  },
  {
    ...command({
      name: 'spublish',
      arity: 3,
      arguments: [string('shardchannel'), string('message')],
      hasEffect: true,
      since: '7.0.0',
      summary: 'Post a message to a shard channel',
      run: publish('shard'),
    }),
    ...PUBLISH_FLAGS,
    keys: [1, 1, 1],
  },
  container(
    {
      name: 'pubsub',
      arity: -2,
      flags: [],
      group: 'pubsub',
      since: '2.8.0',
      summary: 'A container for Pub/Sub commands',
    },
    SUBCOMMANDS,
  ),
];
