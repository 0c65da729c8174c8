// MOVE, COPY with DB, and FLUSHALL: the commands that span keyspaces. Each keyspace has its own log, so they run as a
// sequence of requests and are not atomic.

import { randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Revision } from '../../../base/brand.js';
import { KvorumError, toKvorumError } from '../../../base/errors/error.js';
import { mayHaveHappened, partlyDone } from '../../../base/errors/partial.js';
import {
  abandoning,
  LOAD_ID_MAX,
  readChunkCall,
  readChunkOf,
  type ReadChunk,
  type ReadPlace,
} from '../../../commands/chunks.js';
import type { CallSpec } from '../../../commands/definition.js';
import { isError } from '../../../commands/replies.js';
import { integer, key } from '../../../commands/syntax.js';
import { callNamed } from '../../../commands/table.js';
import type { KeyString, KvReader } from '../../../kv/types.js';
import type { Keyspace, ReadWaiter } from '../../../replica/router.js';
import { CollectionLoad, collectionsRefusal, loadOutcomeOf } from '../../../replica/routing/collection-load.js';
import { statusOf } from '../../../replica/routing/keyspace-admin.js';
import { runReadCall } from '../../../replica/routing/read-call.js';
import { prepareUnwritten } from '../../databases.js';
import { checkKey } from '../checks.js';
import { databaseNamed, keyspaceOf, type Client } from '../client.js';
import { leaderlessRefusal } from '../leaderless.js';
import { errorLine, NOT_AN_INTEGER, Refusal } from '../replies.js';
import type { Request } from '../request.js';
import { readOf, submitted } from '../keyspace-promises.js';
import { checkRightsKept, deny, keyDenial } from '../rights.js';
import { readAs, writeRefusal } from '../semisync.js';
import { ownPartitions } from '../shards.js';
import { writeCommandOf } from './calls.js';
import type { Answer, CommandFacts, LaterCommand, RespCommand } from './command.js';

type Across = (client: Client, request: Request) => LaterCommand | null;

/** Attempts to copy or move a key that other clients keep changing. */
const TRIES = 5;
/**
 * The time for which a collection must be unchanged before MOVE makes its copy visible. It is longer if a client waits
 * for the copy, or if an earlier attempt has met a change.
 */
const QUIET_MS = { idle: 2, inUse: 100 } as const;

/** A copy of a stored string. */
interface Found {
  readonly value: Uint8Array;
  readonly expiresAtMs: number | undefined;
  readonly revision: Revision;
}

function copyOf(reader: KvReader, key: KeyString): Found | 'collection' | null {
  const item = reader.get(key);
  if (item === undefined) return null;
  if (item.type !== undefined) return 'collection';
  const { end, expiresAtMs, modRevision, source, start } = item;
  return { value: new Uint8Array(source.subarray(start, end)), expiresAtMs, revision: modRevision };
}

interface Route {
  readonly client: Client;
  readonly from: Keyspace;
  readonly to: Keyspace;
  readonly key: KeyString;
  readonly target: KeyString;
  readonly replaces: boolean;
  readonly consistency: Parameters<typeof readOf>[1];
}

/** Resolves the destination keyspace that argument `at` names, and checks that the client may write `key` there. */
function targetOf(client: Client, request: Request, at: number, key: KeyString): Keyspace | Refusal {
  const { databases, isCluster } = client.server;
  const number = databaseNamed(databases, request.text(at));
  const keyspace = isCluster ? databases[number] : client.server.database(number);
  if (keyspace instanceof KvorumError) return Refusal.of(keyspace);
  if (keyspace === undefined) {
    return request.integer(at) === null ? NOT_AN_INTEGER : new Refusal('ERR DB index is out of range');
  }
  if (!client.principal.unlimited && !client.principal.mayUse('write', keyspace.name, key)) {
    return deny(client, keyDenial(key));
  }
  return writeRefusal({ keyspace, readOnly: false, server: client.server }) ?? keyspace;
}

/**
 * Writes the value to the destination. Returns its revision there, or null if the key exists and may not be replaced.
 */
async function put({ client, replaces, target, to }: Route, found: Found): Promise<Revision | null> {
  checkRightsKept(client);
  const { expiresAtMs, value } = found;
  const result = await submitted(to, {
    operations: [
      {
        op: 'put',
        key: target,
        value,
        ...(expiresAtMs !== undefined && { expiresAtMs }),
        ...(!replaces && { condition: { kind: 'absent' } as const }),
      },
    ],
  });
  const [operation] = result.operations;
  return operation === undefined || operation.status === 'unmet' ? null : operation.revision;
}

/**
 * The result of one attempt to copy a key: its revisions in both keyspaces; null if the source is absent or the
 * destination may not be replaced; `changed` if the source was written between two chunks.
 */
type Copied = { readonly source: Revision; readonly target: Revision } | null | 'changed';

/** Copies the key once. A collection is copied only if it is still unchanged after `quietMs`, unless that is 0. */
async function copyOnce(route: Route, quietMs = 0): Promise<Copied> {
  const { consistency, from, key } = route;
  const found = await readOf(from, consistency, { keys: [key] }, (reader) => copyOf(reader, key));
  if (found === null) return null;
  await prepareUnwritten(route.client.server.router, route.to, true, consistency);
  if (found === 'collection') return await copyCollection(route, quietMs);
  const target = await put(route, found);
  return target === null ? null : { source: found.revision, target };
}

/** Reads a chunk on a replica that holds the source. Resolves to null if the key has changed since `place`. */
function chunkAt({ consistency, from, key }: Route, place: ReadPlace | null): Promise<ReadChunk | null> {
  const call = readChunkCall(key, place);
  return new Promise((resolve, reject) => {
    const waiter: ReadWaiter = {
      onReadable: (_token, reader, remoteReply) => {
        const reply = remoteReply === undefined ? runReadCall(reader, call, from.limits) : remoteReply;
        if (isError(reply)) reject(new KvorumError('internal', reply.error));
        else resolve(readChunkOf(reply));
      },
      onError: (_token, error) => reject(error),
    };
    from.read(consistency, waiter, 0, { keys: [key], call });
  });
}

async function isQuiet({ consistency, from, key }: Route, revision: number, quietMs: number): Promise<boolean> {
  await sleep(quietMs);
  return await readOf(from, consistency, { keys: [key] }, (reader) => reader.get(key)?.modRevision === revision);
}

/** Copies a collection chunk by chunk. The destination changes with the last one, or not at all. */
async function copyCollection(route: Route, quietMs: number): Promise<Copied> {
  const { client, replaces, target, to } = route;
  const { router } = client.server;
  let chunk = await chunkAt(route, null);
  if (chunk === null) return 'changed';
  const { type } = chunk;
  const refusal = collectionsRefusal(router, to, [chunk]);
  if (refusal !== null) throw refusal;
  const load = new CollectionLoad(router, to, { key: target, id: randomInt(1, LOAD_ID_MAX), replaces });
  let mayBeStaged = false;
  try {
    for (let index = 0; chunk !== null; index++) {
      if (chunk.isLast && quietMs > 0 && !(await isQuiet(route, chunk.next.revision, quietMs))) break;
      checkRightsKept(client);
      mayBeStaged ||= !chunk.isLast;
      const result = await submitted(to, load.commandOf({ ...chunk, index }));
      const outcome = loadOutcomeOf(result, `the ${type}`);
      if (outcome instanceof KvorumError) throw outcome;
      if (outcome !== 'staged') {
        mayBeStaged = false;
        return outcome === 'loaded' ? { source: chunk.next.revision as Revision, target: result.revision } : null;
      }
      chunk = await chunkAt(route, chunk.next);
    }
    return 'changed';
  } finally {
    // If this fails too, the staging key expires.
    if (mayBeStaged) await submitted(to, load.commandOf(abandoning(type))).catch(() => undefined);
  }
}

async function copy(route: Route): Promise<number> {
  for (let tries = 0; tries < TRIES; tries++) {
    const copied = await copyOnce(route);
    if (copied !== 'changed') return copied === null ? 0 : 1;
  }
  throw new KvorumError('busy', 'The key was changed each time before it could be copied');
}

/** Deletes the key if it still has `revision`, and returns whether it did. */
async function remove(keyspace: Keyspace, key: KeyString, revision: Revision): Promise<boolean> {
  const { operations } = await submitted(keyspace, {
    operations: [{ op: 'delete', key, condition: { kind: 'revision', revision } }],
  });
  return operations[0]?.status === 'deleted';
}

const IN_BOTH = 'The key was copied and is still in the source';

/** Deletes the copy of a MOVE whose source stays. Throws if it may have been used, since then no answer is certain. */
async function undo({ target, to }: Route, revision: Revision): Promise<void> {
  const isUndone = await remove(to, target, revision).catch((error: unknown) => {
    throw partlyDone(IN_BOTH, toKvorumError(error));
  });
  if (!isUndone) throw new KvorumError('outcome_unknown', `${IN_BOTH}: both were changed during the move`);
}

/**
 * MOVE writes the destination before it deletes the source, so a failure in between does not lose the value. Clients
 * may take elements from a visible copy, which no undo can recall, so a collection that is in use is not copied.
 */
async function move(route: Route): Promise<number> {
  const { client, from, key, target, to } = route;
  for (let tries = 0; tries < TRIES; tries++) {
    const isInUse = tries > 0 || client.server.blockedCalls.awaits(to, [target]);
    const copied = await copyOnce(route, isInUse ? QUIET_MS.inUse : QUIET_MS.idle);
    if (copied === null) return 0;
    if (copied === 'changed') continue;
    const removed = await remove(from, key, copied.source).catch(toKvorumError);
    if (removed === true) return 1;
    if (removed !== false && mayHaveHappened(removed)) throw removed;
    await undo(route, copied.target);
    if (removed !== false) throw removed;
  }
  throw new KvorumError('busy', 'The key was changed each time before it could be moved');
}

function answerOf(work: Promise<number>): Promise<Answer> {
  return work.then(
    (count) => (out) => out.integer(count),
    (error: unknown) => {
      if (!(error instanceof KvorumError)) throw error;
      return (out) => out.error(errorLine(error));
    },
  );
}

function refused({ message }: Refusal): Answer {
  return (out) => out.error(message);
}

interface CopyOptions {
  /** The position of the argument that names the destination keyspace. */
  readonly at: number;
  /** The position of the destination key. */
  readonly targetAt: number;
  readonly replaces: boolean;
  /** The reason why a leaderless keyspace refuses the command. */
  readonly needsLeader: string;
  readonly run: (route: Route) => Promise<number>;
}

function across(
  client: Client,
  request: Request,
  { at, needsLeader, replaces, run, targetAt }: CopyOptions,
): Answer | Promise<Answer> {
  const from = keyspaceOf(client);
  const key = request.byteString(1);
  const target = request.byteString(targetAt);
  const to = targetOf(client, request, at, target);
  if (to instanceof Refusal) return refused(to);
  const { router } = client.server;
  const why =
    checkKey(request, targetAt, to.limits) ??
    leaderlessRefusal(from, router, needsLeader) ??
    leaderlessRefusal(to, router, needsLeader) ??
    writeRefusal({ keyspace: from, readOnly: false, server: client.server });
  const consistency = readAs({ keyspace: from, readOnly: false, server: client.server });
  if (why !== null) return refused(why);
  if (consistency instanceof Refusal) return refused(consistency);
  if (from === to && key === target) return refused(new Refusal('ERR source and destination objects are the same'));
  return answerOf(run({ client, from, to, key, target, replaces, consistency }));
}

const MOVE: LaterCommand = {
  name: 'move',
  kind: 'later',
  arity: 3,
  flags: ['write', 'fast'],
  keys: [1, 1, 1],
  group: 'generic',
  arguments: [key('RW access update'), integer('db')],
  since: '1.0.0',
  summary: 'Move a key to another database',
  run: (client, request) =>
    across(client, request, {
      at: 2,
      targetAt: 1,
      replaces: false,
      needsLeader: 'MOVE reads a key and writes it elsewhere',
      run: move,
    }),
};

/** Handles COPY if it has the option DB. */
function copyAcross(facts: CommandFacts): Across {
  return (client, request) => {
    let at = 0;
    let replaces = false;
    for (let word = 3; word < request.count; word++) {
      if (request.is(word, 'db') && word + 1 < request.count) at = ++word;
      else if (request.is(word, 'replace')) replaces = true;
      else return null;
    }
    const run: LaterCommand['run'] = () =>
      across(client, request, {
        at,
        targetAt: 2,
        replaces,
        needsLeader: 'COPY reads a key and writes another one',
        run: copy,
      });
    return at === 0 ? null : { ...facts, kind: 'later', run };
  };
}

/** The keyspaces that the client can select and may write in full. */
function writableKeyspaces(client: Client): readonly Keyspace[] {
  const { principal, server } = client;
  return server.databases.filter(
    (keyspace) => keyspace !== undefined && (principal.unlimited || principal.mayUseAll('write', keyspace.name)),
  ) as readonly Keyspace[];
}

/** Refuses to flush a keyspace that has keys and cannot be written through this replica. */
function flushRefusal(keyspace: Keyspace, { server }: Client): Refusal | null {
  if (statusOf(keyspace).keys === 0) return null;
  if (keyspace.can.order) return writeRefusal({ keyspace, readOnly: false, server });
  const why = `the keyspace ${keyspace.name} has keys and no leader. FLUSHDB empties the selected keyspace`;
  return new Refusal(`ERR FLUSHALL cannot empty all keyspaces: ${why}`, 'unsupported_by_engine');
}

async function emptyAll(client: Client, keyspaces: readonly Keyspace[]): Promise<Answer> {
  for (const [at, keyspace] of keyspaces.entries()) {
    checkRightsKept(client);
    const { keyBytes, valueBytes } = keyspace.limits;
    const calls = { list: [{ name: 'flushdb', args: [] }], keyBytes, valueBytes };
    // A cluster client knows the masters of the selected keyspace only.
    const shard = keyspace === keyspaceOf(client) ? ownPartitions(client.server, keyspace) : undefined;
    await submitted(keyspace, { operations: [], calls }, shard).catch((error: unknown) => {
      const effect = `FLUSHALL has emptied ${at} of ${keyspaces.length} keyspaces`;
      throw at === 0 ? error : partlyDone(effect, toKvorumError(error));
    });
  }
  return (out) => out.ok();
}

/** Handles FLUSHALL with several keyspaces: it empties all that the client can select, or none if one is refused. */
function flushAcross(facts: CommandFacts): Across {
  return (client, request) => {
    const isPlain = request.count === 1 || (request.count === 2 && (request.is(1, 'async') || request.is(1, 'sync')));
    const keyspaces = writableKeyspaces(client);
    if (!isPlain || keyspaces.every((keyspace) => keyspace === keyspaceOf(client))) return null;
    const refusal = keyspaces.map((keyspace) => flushRefusal(keyspace, client)).find((why) => why !== null);
    const writable = keyspaces.filter(
      (keyspace) => keyspace.can.order && writeRefusal({ keyspace, readOnly: false, server: client.server }) === null,
    );
    const run: LaterCommand['run'] = () => (refusal === undefined ? emptyAll(client, writable) : refused(refusal));
    return { ...facts, kind: 'later', run };
  };
}

/** FLUSHALL must know the databases that other replicas have just created. Without a quorum it empties those known here. */
function beforeFlush({ server: { router }, transaction }: Client): Promise<void> | null {
  const group = router.system?.group;
  if (group === undefined || group.leader() === null || transaction !== null) return null;
  return readOf(group, 'linearizable', {}, () => undefined).catch(() => undefined);
}

function withAcross(spec: CallSpec, acrossOf: (facts: CommandFacts) => Across): RespCommand {
  return { ...writeCommandOf(spec), across: acrossOf(spec) };
}

export const CROSS_KEYSPACE_COMMANDS: readonly RespCommand[] = [
  MOVE,
  withAcross(callNamed('copy'), copyAcross),
  { ...withAcross(callNamed('flushall'), flushAcross), before: beforeFlush },
];
