/** Copies a key to another keyspace: a string at once, and a collection in chunks. */
import { randomInt } from 'node:crypto';
import type { Author } from '../../../base/author.js';
import type { Revision } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { Scheduler } from '../../../base/scheduler.js';
import {
  abandoning,
  COPY_LEVEL,
  copyStringCall,
  LOAD_ID_MAX,
  readChunkCall,
  readChunkOf,
  type ReadChunk,
  type ReadPlace,
} from '../../../commands/chunks.js';
import { isError } from '../../../commands/replies.js';
import { valueSizeError } from '../../../commands/table.js';
import type { Command, CommandResult, KeyString, KvReader } from '../../../kv/types.js';
import type { Consistency, Keyspace, ReadWaiter, Router } from '../../../replica/router.js';
import { CollectionLoad, collectionsRefusal, loadOutcomeOf } from '../../../replica/routing/collection-load.js';
import { runReadCall } from '../../../replica/routing/read-call.js';
import { prepareUnwritten } from '../../databases.js';
import { readOf, submitted } from '../keyspace-promises.js';
import { commandOf } from './move-side.js';

/** Attempts to copy or move a key that other clients keep changing. */
export const TRIES = 5;

export interface Route {
  readonly author?: Author | undefined;
  readonly router: Router;
  readonly scheduler: Scheduler;
  readonly from: Keyspace;
  readonly to: Keyspace;
  readonly key: KeyString;
  readonly target: KeyString;
  /** True if `target` is the name of a private record. */
  readonly isPrivate?: boolean;
  readonly replaces: boolean;
  readonly consistency: Consistency;
  /** Throws if the client has lost a right since the command began. */
  readonly checkRights: () => void;
  /** Repeats a step while a rewind refuses it. */
  readonly outlast: <T>(step: () => Promise<T>) => Promise<T>;
}

/** Submits a write of the copy to the destination. `isLast` marks the one that creates the target. */
export type Write = (command: Command, isLast: boolean) => Promise<CommandResult>;

/** A new number for the private records of one attempt. */
export function loadIdOf(router: Router): number {
  return router.mintLoadId?.() ?? randomInt(1, LOAD_ID_MAX);
}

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

/**
 * The result of one attempt to copy a key: the revision of the source that was copied; null if the source is absent or
 * the destination has refused it; `changed` if the source was written between two chunks.
 */
type Copied = Revision | null | 'changed';

/** Until the cluster has COPY_LEVEL, a copy is written, and published, like a SET or a RESTORE. */
function hasCopyCalls({ isPrivate, router }: Route): boolean {
  return isPrivate !== true && (router.featureLevel?.current ?? 0) >= COPY_LEVEL;
}

export async function copyOnce(route: Route, write: Write): Promise<Copied> {
  const { checkRights, consistency, from, key, replaces, router, target, to } = route;
  const found = await readOf(from, consistency, { keys: [key] }, (reader) => copyOf(reader, key));
  if (found === null) return null;
  await prepareUnwritten(router, to, true, consistency);
  if (found === 'collection') return await copyCollection(route, write);
  checkRights();
  const { expiresAtMs, revision, value } = found;
  if (route.isPrivate === true) {
    const expiry = expiresAtMs === undefined ? [] : [String(expiresAtMs)];
    const { held, replies = [] } = await write(commandOf([['private.store', target, value, ...expiry]]), true);
    const failure = replies.find(isError);
    if (failure !== undefined) throw new KvorumError('internal', failure.error);
    return held === false ? null : revision;
  }
  if (hasCopyCalls(route)) {
    const tooLarge = valueSizeError(value.length, to.limits);
    if (tooLarge !== null) throw tooLarge;
    const { keyBytes, valueBytes } = to.limits;
    const list = [copyStringCall(target, value, replaces, expiresAtMs)];
    const { replies } = await write({ operations: [], calls: { list, keyBytes, valueBytes, level: COPY_LEVEL } }, true);
    if (isError(replies?.[0])) throw new KvorumError('bad_request', replies[0].error.replace(/^ERR /, ''));
    return replies?.[0] === 1 ? revision : null;
  }
  const options = {
    ...(expiresAtMs !== undefined && { expiresAtMs }),
    ...(!replaces && { condition: { kind: 'absent' } as const }),
  };
  const [operation] = (await write({ operations: [{ op: 'put', key: target, value, ...options }] }, true)).operations;
  return operation === undefined || operation.status === 'unmet' ? null : revision;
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

/** Copies a collection chunk by chunk. The destination changes with the last one, or not at all. */
async function copyCollection(route: Route, write: Write): Promise<Copied> {
  const { checkRights, isPrivate = false, replaces, router, target, to } = route;
  let chunk = await chunkAt(route, null);
  if (chunk === null) return 'changed';
  const { type } = chunk;
  const refusal = collectionsRefusal(to, [chunk]);
  if (refusal !== null) throw refusal;
  const isCopy = hasCopyCalls(route);
  const load = new CollectionLoad(router, to, { key: target, id: loadIdOf(router), replaces, isPrivate, isCopy });
  let mayBeStaged = false;
  try {
    for (let index = 0; chunk !== null; index++) {
      checkRights();
      mayBeStaged ||= !chunk.isLast;
      const result = await write(load.commandOf({ ...chunk, index }), chunk.isLast);
      if (result.held === false) return null;
      const outcome = loadOutcomeOf(result, `the ${type}`);
      if (outcome instanceof KvorumError) throw outcome;
      if (outcome !== 'staged') {
        mayBeStaged = false;
        return outcome === 'loaded' ? (chunk.next.revision as Revision) : null;
      }
      chunk = await chunkAt(route, chunk.next);
    }
    return 'changed';
  } finally {
    // If this fails too, a sweep reclaims the load.
    if (mayBeStaged) await submitted(to, load.commandOf(abandoning(type))).catch(() => undefined);
  }
}

/** COPY to another keyspace. */
export async function copy(route: Route): Promise<number> {
  for (let tries = 0; tries < TRIES; tries++) {
    const copied = await copyOnce(route, (command) => submitted(route.to, command, undefined, route.author));
    if (copied !== 'changed') return copied === null ? 0 : 1;
  }
  throw new KvorumError('busy', 'The key was changed each time before it could be copied');
}
