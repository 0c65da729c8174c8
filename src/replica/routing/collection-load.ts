/** The commands that write a collection in chunks (commands/chunks.ts), whichever protocol asks for it. */
import { KvorumError } from '../../base/errors/error.js';
import { slotTagOf } from '../../base/hash-slot.js';
import { COPY_LEVEL, loadCall, STAGING_PREFIX, type LoadOutcome, type LoadTarget } from '../../commands/chunks.js';
import { isError } from '../../commands/replies.js';
import { hasExpiringFields, isWhole, needsOrder, type CollectionChunk } from '../../kv/collections/chunk.js';
import { PRIVATE_RECORDS_LEVEL } from '../../kv/feature-level.js';
import type { Command, CommandResult, KeyString } from '../../kv/types.js';
import { merges } from '../capabilities.js';
import type { Keyspace, Router } from '../router.js';

/** Names the staging key of a load. It shares the hash slot of `key`, so no split separates the two. */
export function stagingKey(
  key: KeyString,
  id: number,
  hashSeed: number | undefined,
  prefix = STAGING_PREFIX,
): KeyString {
  return `${prefix}${id.toString(36)}${slotTagOf(key, hashSeed)}`;
}

/** One copy of a collection into a keyspace. */
export class CollectionLoad {
  readonly #limits: Keyspace['limits'];
  readonly #hashSeed: number | undefined;
  readonly #target: Omit<LoadTarget, 'staging'>;
  readonly #merges: boolean;
  #staging: KeyString | null = null;

  constructor(router: Pick<Router, 'configOf'>, keyspace: Keyspace, target: Omit<LoadTarget, 'staging'>) {
    this.#limits = keyspace.limits;
    this.#merges = merges(keyspace);
    this.#hashSeed = router.configOf(keyspace.name)?.hashSeed;
    this.#target = target;
  }

  commandOf(chunk: CollectionChunk): Command {
    const { id, key } = this.#target;
    const staging = isWhole(chunk) ? key : (this.#staging ??= stagingKey(key, id, this.#hashSeed));
    const { keyBytes, valueBytes } = this.#limits;
    return {
      operations: [],
      calls: {
        list: [loadCall({ ...this.#target, staging }, chunk, this.#merges)],
        keyBytes,
        valueBytes,
        ...(this.#target.isPrivate === true && { level: PRIVATE_RECORDS_LEVEL }),
        ...(this.#target.isCopy === true && { level: COPY_LEVEL }),
      },
    };
  }
}

/** Interprets the result of a command of CollectionLoad. `shown` names the destination key in an error. */
export function loadOutcomeOf({ replies }: CommandResult, shown: string): Exclude<LoadOutcome, 'lost'> | KvorumError {
  const [reply] = replies ?? [];
  if (isError(reply))
    return new KvorumError('bad_request', `${shown} cannot be written: ${reply.error.replace(/^ERR /, '')}`);
  const { status } = reply as { readonly status: LoadOutcome };
  return status === 'lost'
    ? new KvorumError('collection_incomplete', `The earlier chunks of ${shown} are gone`)
    : status;
}

/** The error with which a keyspace refuses these chunks, or null. Throws DecodeError. */
export function collectionsRefusal(
  keyspace: Keyspace,
  chunks: readonly Pick<CollectionChunk, 'elements' | 'type'>[],
): KvorumError | null {
  const type = chunks[0]?.type;
  if (type === undefined || keyspace.can.order) return null;
  const ordered =
    chunks.find((chunk) => needsOrder(chunk.type))?.type ??
    (chunks.some(hasExpiringFields) ? 'hash with expiring fields' : null);
  if (ordered === null && merges(keyspace)) return null;
  const remedy = `use a raft or semisync keyspace${ordered === null ? ', or conflicts: merge' : ''}`;
  const detail = `The engine ${keyspace.engine} of keyspace ${keyspace.name} cannot hold a ${ordered ?? type}: ${remedy}`;
  return new KvorumError('unsupported_by_engine', detail);
}
