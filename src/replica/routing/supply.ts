/** The read by which a blocked call learns whether its keys have anything for it, also at another replica. */
import { Buffer } from 'node:buffer';
import { stringOf } from '../../commands/arguments.js';
import type { Arguments } from '../../commands/definition.js';
import { readContained, ReadTransaction } from '../../commands/read.js';
import { isError, WrongType, type ErrorReply } from '../../commands/replies.js';
import { CALLS, hasArity } from '../../commands/table.js';
import type { CallSpec, Reply, Transaction } from '../../commands/types.js';
import type { Source } from '../../commands/wait.js';
import type { CallRequest, KvReader } from '../../kv/types.js';
import { asReadError } from '../damage-errors.js';
import type { Consistency, Keyspace } from '../router.js';

/** The name of the read call that counts supplies. Its arguments are a blocking command with its name. */
export const SUPPLY_CALL = 'supply';

/**
 * The result of `Source.supply`, with null for a key of another type, and the result of `Source.pin` if the source has
 * one. It is also a Reply, in which form it crosses the peer link.
 */
export type Supply = readonly [count: number | ErrorReply | null, ...pinned: Arguments];

export function supplyCall({ name }: CallSpec, args: Arguments): CallRequest {
  return { name: SUPPLY_CALL, args: [Buffer.from(name), ...args] };
}

export function runSupplyCall(reader: KvReader, [name, ...args]: Arguments): Reply {
  const spec = CALLS.get(stringOf(name));
  const wait = spec !== undefined && hasArity(spec, args) ? spec.blocks?.(args) : null;
  return wait ? suppliesOf(reader, wait.sources) : { error: 'ERR The command does not block' };
}

/** The supply of each source. `remoteReply` is the reply of `supplyCall`, if another replica has run it. */
export function suppliesOf(reader: KvReader, sources: readonly Source[], remoteReply?: Reply): readonly Supply[] {
  const reply =
    remoteReply ??
    readContained(() => {
      const tx = new ReadTransaction(reader);
      return sources.map((source) => supplyOf(tx, source));
    });
  return isError(reply) ? sources.map(() => [reply]) : (reply as readonly Supply[]);
}

function supplyOf(tx: Transaction, source: Source): Supply {
  try {
    return [source.supply(tx), ...(source.pin?.(tx) ?? [])];
  } catch (error) {
    if (error instanceof WrongType) return [null];
    throw error;
  }
}

/** True if the applied state of a local partition shows a supply. */
export function hasLocalSupply(group: Keyspace, sources: readonly Source[]): boolean {
  let hasSupply = false;
  const onReadable = (_token: number, reader: KvReader): void => {
    try {
      hasSupply = suppliesOf(reader, sources).some(([count]) => typeof count === 'number' && count > 0);
    } catch (error) {
      asReadError(error); // The call's own read meets the damage again.
    }
  };
  if (group.feed !== undefined) group.read(localConsistency(group), { onReadable, onError: () => undefined }, 0);
  return hasSupply;
}

/** True if the reply of a supply call has nothing that would wake a waiting call. */
export function wakesNobody(reply: Reply): boolean {
  return !isError(reply) && (reply as readonly Supply[]).every(([count]) => count === null || count === 0);
}

/** The consistency at which a read sees every write that the keyspace has acknowledged. */
export function currentConsistency({ can, defaultConsistency }: Keyspace): Consistency {
  if (can.writeQuorum) return 'strong'; // A leader that was deposed without knowing it would serve `leader`.
  return defaultConsistency === 'lease' ? 'lease' : 'linearizable';
}

/** The consistency at which a member answers at once from its applied state. */
export function localConsistency({ can }: Keyspace): Consistency {
  if (!can.order) return 'one';
  return can.writeQuorum ? 'follower' : 'stale';
}
