/**
 * Read-only commands and scripts on a keyspace that is partitioned, or under repair.
 *
 * A call whose keys are in one partition runs on a replica that holds that partition. The call runs here, on keys
 * fetched from other replicas, only if it names several partitions.
 *
 * Invariant: a reply never rests on a key that was not fetched. A run that touches such a key is discarded, and all
 * keys are fetched again, so that the final run sees one state of each partition.
 */
import type { KvorumError } from '../../base/errors/error.js';
import { stringOf } from '../../commands/arguments.js';
import { ELEMENT_PAGE_CALL, readElementPage } from '../../commands/element-page.js';
import { readScript } from '../../commands/execute.js';
import { EXPIRY_COUNT_CALL, runExpiryCountCall } from '../../commands/expiry-count.js';
import { MEMORY_USAGE_CALL, readMemoryUsage } from '../../commands/memory-usage.js';
import { readCall } from '../../commands/read.js';
import { ALL_CALLS, storableKeys } from '../../commands/table.js';
import type { Reply } from '../../commands/types.js';
import type { CallRequest, KeyString, KvReader } from '../../kv/types.js';
import { scriptCache, scriptsFailure } from '../../lua/index.js';
import type { Consistency, Keyspace, ReadOptions, ReadWaiter } from '../router.js';
import { hasPartitions } from '../capabilities.js';
import { runSupplyCall, SUPPLY_CALL } from './supply.js';
import type { FairShare } from '../fair-share.js';
import { withoutUses } from '../../kv/eviction/no-touch.js';
import type { ScriptReplica } from '../../commands/script-replica.js';

/**
 * Maximum number of fetches for one call. A script needs another one whenever it reads a key's name from an undeclared
 * key.
 */
const FETCHES_MAX = 16;

/** The call by which a peer asks for cached scripts (cached-scripts.ts). Its arguments are their hashes. */
export const CACHED_SCRIPTS_CALL = 'script';

const NOT_LOCAL: Reply = {
  error:
    'ERR Script attempted to access non local keys that cannot be fetched: declare the keys, or keep them in one partition',
};

/** Runs a read-only command or script on the state of one or more partitions. */
export function runReadCall(
  reader: KvReader,
  call: CallRequest,
  limits: Keyspace['limits'],
  isPartition = true,
  replica?: ScriptReplica,
): Reply {
  if (call.name === CACHED_SCRIPTS_CALL) return call.args.map((sha) => scriptCache.get(stringOf(sha))?.source ?? null);
  if (call.name === SUPPLY_CALL) return runSupplyCall(reader, call.args);
  if (call.name === EXPIRY_COUNT_CALL) return runExpiryCountCall(reader, call.args);
  if (call.name === ELEMENT_PAGE_CALL) return readElementPage(reader, call.args);
  if (call.name === MEMORY_USAGE_CALL)
    return readMemoryUsage(reader, stringOf(call.args[0]), Number(stringOf(call.args[1])));
  if (call.name === 'eval_ro' || call.name === 'fcall_ro') {
    const failure = scriptsFailure();
    if (failure !== null) return { error: `${failure.spec.resp} ${failure.message}` };
    return readScript(reader, call, { ...limits, isPartition }, { replica });
  }
  const spec = ALL_CALLS.get(call.name);
  if (spec === undefined || spec.writes) return { error: `ERR '${call.name}' is not a read-only command` };
  return readCall(reader, spec, call.args, isPartition);
}

/** One read with `ReadOptions.call`, through as many fetches as it needs. */
export class ReadCall implements ReadWaiter {
  readonly #keyspace: Pick<Keyspace, 'limits' | 'partitions' | 'read'>;
  readonly #consistency: Consistency;
  readonly #waiter: ReadWaiter;
  readonly #call: CallRequest;
  readonly #share: FairShare | undefined;
  readonly #scriptReplica: ScriptReplica | undefined;
  #options: ReadOptions;
  /** The missed keys of each partial copy in the current fetch. */
  readonly #misses: ReadonlySet<KeyString | null>[] = [];
  #fetches = 0;
  #hasWaited = false;

  constructor(
    keyspace: Pick<Keyspace, 'limits' | 'partitions' | 'read'>,
    consistency: Consistency,
    waiter: ReadWaiter,
    call: CallRequest,
    options: ReadOptions,
    {
      scriptReplica,
      share,
    }: { readonly scriptReplica?: ScriptReplica | undefined; readonly share?: FairShare | undefined },
  ) {
    this.#share = share;
    this.#scriptReplica = scriptReplica;
    this.#keyspace = keyspace;
    this.#consistency = consistency;
    this.#waiter = waiter;
    this.#call = call;
    this.#options = { ...options, onFetched: (misses) => void this.#misses.push(misses) };
  }

  start(token: number): void {
    this.#fetches++;
    this.#misses.length = 0;
    this.#keyspace.read(this.#consistency, this, token, this.#options);
  }

  onReadable(token: number, reader: KvReader, remoteReply?: Reply): void {
    // The waiter's own run of the command would not know that the keyspace is partitioned.
    const runsHere = this.#misses.length > 0 || ALL_CALLS.get(this.#call.name)?.readsUndeclaredKeys === true;
    if (remoteReply !== undefined || !runsHere) {
      return this.#waiter.onReadable(token, reader, remoteReply);
    }
    const { limits } = this.#keyspace;
    const share = this.#share;
    const kind = `fetched ${this.#call.name}`;
    if (share?.admits(kind, this.#hasWaited) === false) {
      this.#hasWaited = true;
      this.#fetches--;
      return share.wait(kind, () => this.start(token));
    }
    const look = (): Reply =>
      runReadCall(reader, this.#call, limits, hasPartitions(this.#keyspace), this.#scriptReplica);
    const run = this.#options.noTouch ? (): Reply => withoutUses(look) : look;
    const reply = share === undefined ? run() : share.run(kind, run);
    const missed = this.#misses.flatMap((misses) => [...misses]);
    const keys = storableKeys(missed.filter((key) => key !== null));
    if (missed.includes(null)) return this.#waiter.onReadable(token, reader, NOT_LOCAL);
    if (keys.length === 0) return this.#waiter.onReadable(token, reader, reply);
    if (this.#fetches === FETCHES_MAX) return this.#waiter.onReadable(token, reader, NOT_LOCAL);
    this.#options = { ...this.#options, keys: [...(this.#options.keys ?? []), ...keys] };
    this.start(token);
  }

  onError(token: number, error: KvorumError): void {
    this.#waiter.onError(token, error);
  }
}
