import type { KeyString } from '../../kv/types.js';
import type { Keyspace } from '../../replica/router.js';
import type { BlockedCalls } from '../../replica/streams/blocking/blocked-calls.js';
import type { Unserved } from '../../replica/streams/blocking/keyspace-queues.js';
import type { WriteCommand } from './commands/command.js';
import type { ReplyQueue } from './reply-queue.js';
import type { Request } from './request.js';
import { PHASE } from './slots.js';

/** The number of elements that a command adds to an empty key; null if only its run shows that. */
function supplyOf({ name }: WriteCommand, { count }: Request): number | null {
  if (name === 'lpush' || name === 'rpush') return count - 2;
  return name === 'xadd' || (name === 'zadd' && count === 4) ? 1 : null;
}

/**
 * A connection's last write to a key for which clients of this replica wait. Redis serves those clients before the
 * connection's next write (replica/streams/blocking/DESIGN.md).
 */
export class WakingWrite {
  readonly #keyspace: Keyspace;
  readonly #keys: readonly KeyString[];
  readonly #supply: number | null;
  readonly #slot: number;
  readonly #isScript: boolean;
  /** Undefined until a write follows. */
  #unserved: Unserved | null | undefined;

  constructor(keyspace: Keyspace, keys: readonly KeyString[], command: WriteCommand, request: Request, slot: number) {
    this.#keyspace = keyspace;
    this.#keys = keys;
    this.#supply = supplyOf(command, request);
    this.#slot = slot;
    this.#isScript = command.group === 'scripting';
  }

  /**
   * What the write `next` has to wait for: the `reply` of this write, which follows the submission of the pops, the
   * `moves` that it has woken, or nothing. With `others`, only a write of another kind would have to wait.
   */
  holds(next: WriteCommand, calls: BlockedCalls, slots: ReplyQueue['slots']): 'moves' | 'others' | 'reply' | null {
    const isPending = slots.isOpen(this.#slot) && slots.phase(this.#slot) === PHASE.pending;
    if (this.#unserved === undefined)
      this.#unserved = calls.serveBehind(this.#keyspace, { keys: this.#keys, supply: this.#supply, isPending });
    if (!isPending || this.#unserved === null) return calls.isMoving(this.#keyspace) ? 'moves' : null;
    // Job queues pipeline scripts that all append to one stream of events, and would lose a commit at each of its readers.
    return this.#unserved === 'readers' && this.#isScript && next.group === 'scripting' ? 'others' : 'reply';
  }
}
