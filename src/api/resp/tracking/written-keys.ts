import { keysOfCall } from '../../../commands/command-keys.js';
import type { Footprint } from '../../../commands/footprint.js';
import { ALL_CALLS } from '../../../commands/table.js';
import { PROGRESS_ARGUMENTS } from '../../../kv/command-fields.js';
import type { Command, CommandResult, KeyString } from '../../../kv/types.js';
import type { Keyspace } from '../../../replica/router.js';
import type { Client } from '../client.js';
import type { RespCommand } from '../commands/command.js';
import type { Request } from '../request.js';
import { accessRequestOf } from '../rights.js';
import type { Tracker } from './tracker.js';
import type { Tracking } from './tracking.js';

/**
 * The keys that one write of a tracking client changes. Another replica reports its changes only after its answer, so the
 * client would read the old value from its cache in between. These keys are invalidated together with the reply instead.
 */
export class WrittenKeys {
  readonly #tracking: Tracking;
  readonly #client: Client;
  readonly #keyspace: Keyspace;
  /** The keys that may have changed: those that the request names, until its result tells more. */
  #keys: readonly KeyString[];
  #certainty: 'changed' | 'named' | 'incomplete' = 'named';
  /** True if the destination may be in another database. */
  #isAcross: boolean;
  #hasResult = false;
  #revision: number | undefined;

  constructor(client: Client, tracking: Tracking, command: RespCommand, request: Request) {
    this.#tracking = tracking;
    this.#client = client;
    this.#keyspace = client.keyspace;
    this.#keys = accessRequestOf(command, request).keys;
    this.#isAcross = command.kind !== 'write' || command.across !== undefined;
  }

  /** True if another replica may run the write. */
  get wantsFootprint(): boolean {
    return this.#keyspace.partitions !== undefined || this.#keyspace.isRemote === true;
  }

  beforeSubmit({ calls, operations }: Command): void {
    const { keepAlive } = this.#tracking;
    this.#isAcross = false;
    this.#keys =
      calls?.list.flatMap((call, at) => {
        if (at % PROGRESS_ARGUMENTS === 0) keepAlive();
        if (ALL_CALLS.get(call.name)?.writes === false) return [];
        const keys = keysOfCall(call, keepAlive);
        if (call.script !== undefined || keys.length === 0) this.#certainty = 'incomplete';
        return keys;
      }) ?? operations.map(({ key }) => key);
  }

  onPut(revision: number): void {
    this.#revision = revision;
    this.#certainty = 'changed';
  }

  onResult({ held, operations, parts, revision }: CommandResult, footprint: Footprint | null): void {
    this.#hasResult = true;
    if (parts === undefined) this.#revision = revision;
    let changed = held === false || footprint?.hasWritten === false ? [] : footprint?.changed;
    if (operations.length > 0) changed = this.#keys.filter((_, at) => operations[at]?.revision !== 0);
    if (changed === undefined) return;
    this.#keys = changed ?? this.#keys;
    this.#certainty = changed === null ? 'incomplete' : 'changed';
  }

  /** Must be called right behind the reply. A script may have written before its error. */
  invalidate(tracker: Tracker, isError: boolean): void {
    if (isError && !this.#hasResult) return;
    for (const keyspace of this.#isAcross ? this.#client.server.databases : [this.#keyspace])
      if (keyspace !== undefined) this.#invalidateIn(keyspace, tracker);
    if (tracker.options?.mode === 'bcast') this.#tracking.broadcasts.send();
  }

  #invalidateIn(keyspace: Keyspace, tracker: Tracker): void {
    const { invalidations, keepAlive } = this.#tracking;
    if (this.#certainty === 'incomplete') {
      const [key] = this.#keys;
      const isLocated = key !== undefined || keyspace.partitions === undefined;
      if (!isLocated || !invalidations.reportWrite(keyspace, key ?? '', this.#revision))
        tracker.onGap(keyspace.name, false);
      return;
    }
    for (const [at, key] of this.#keys.entries()) {
      if (!invalidations.reportWrite(keyspace, key, this.#revision))
        tracker.onOwnWrite({ keyspace: keyspace.name, key }, this.#certainty === 'changed');
      if ((at + 1) % PROGRESS_ARGUMENTS === 0) keepAlive();
    }
  }
}
