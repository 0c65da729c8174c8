import { pauseMoves } from '../../../../api/resp/across/move-pause.js';
import { KvorumError } from '../../../../base/errors/error.js';
import { isError } from '../../../../commands/replies.js';
import { PRIVATE } from '../../../../kv/private-records.js';
import { DatabaseCheck, type KeyMove } from '../../checks/mixed/databases.js';
import { chance, pick } from '../../plan/random.js';
import { partsOf } from '../collection-calls.js';
import { SETUP_POLL_MS, type ClientParts, type MixedClient } from './client.js';
import { RedisConnection, shown } from './redis.js';

/** The undeclared databases that the client writes. Each costs a group, so there are few. */
const DATABASES = [3, 9, 15];
/** The chance of going on to the next database after a round, which spreads the first writes over the faults. */
const NEXT_CHANCE = 0.3;
/** The moves of a round, which writes as many keys. */
const MOVES = 2;
/** The chance that a MOVE may have to create its destination, which rarely succeeds amid faults. */
const ANY_DESTINATION_CHANCE = 0.25;
/** The chance of a long key, and its length: more than a block of a table. */
const LONG = { chance: 0.3, bytes: 5000 };
/** The chance that replicas settle a MOVE while it runs, and the latest time for that. */
const SWEEP = { chance: 0.5, withinMs: 20 };
/** Every so many moves meet the pause of a backup whose client has died. */
const PAUSE = { everyMoves: 3, ms: 250 };

/**
 * Sends the first writes to undeclared databases through two replicas at once, and lists each at a third. From feature level 4
 * some keys are long, and some are moved between the databases.
 */
export class DatabasesClient implements MixedClient {
  readonly #parts: ClientParts;
  readonly #check = new DatabaseCheck();
  /** The keys whose MOVE was sent in the fault phase. */
  readonly #amidFaults = new Set<string>();
  #current = 0;
  #keys = 0;

  constructor(parts: ClientParts) {
    this.#parts = parts;
  }

  get isSetUp(): boolean {
    return this.#check.written.size > 1;
  }

  async round(): Promise<void> {
    const { cluster, prng } = this.#parts;
    while (this.isSetUp && cluster.isSettingUp) await cluster.sleep(SETUP_POLL_MS);
    for (let left = MOVES; left > 0 && cluster.isAmidFaults && this.#mayMove(); left--) await this.#move();
    const database = DATABASES[this.#current];
    if (database !== undefined) {
      await this.#connected([database, database, database], async (all) => {
        await Promise.race(all.slice(1).map((redis) => this.#write(redis, database)));
        for (const redis of all.slice(0, 1)) await this.#list(redis, database);
      });
      if (this.#check.written.has(database) && chance(prng, NEXT_CHANCE)) this.#current++;
    }
  }

  async finish(): Promise<void> {
    const { connection } = this.#parts;
    await connection.retryUntilDone(() => this.#locateMoved());
    for (const database of DATABASES) {
      const listAll = async (all: readonly RedisConnection[]): Promise<void> => {
        for (const redis of all) await this.#list(redis, database);
      };
      await connection.retryUntilDone(() => this.#connected([database, database], listAll));
    }
  }

  /** Runs `use` on new connections, which have all selected their database before any of them sends a command. */
  async #connected(
    databases: readonly number[],
    use: (all: readonly RedisConnection[]) => Promise<void>,
  ): Promise<void> {
    const { cluster, prng } = this.#parts;
    const all: RedisConnection[] = [];
    try {
      for (const database of databases)
        all.push(await RedisConnection.open(this.#parts, pick(prng, cluster.replicas), String(database)));
      await use(all);
    } finally {
      for (const redis of all) redis.close();
    }
  }

  async #write(redis: RedisConnection, database: number): Promise<void> {
    const { cluster, prng } = this.#parts;
    const isLong = chance(prng, LONG.chance);
    const key = `${database}:${++this.#keys}`.padEnd(isLong ? LONG.bytes : 0, '.');
    const [before, reply, after] = await redis.send([
      ['exists', key],
      ['set', key, 'x'],
      ['exists', key],
    ]);
    if (isError(reply)) return;
    cluster.guard(() => this.#check.pipeline(key, before, after));
    if (!this.#check.written.has(database)) cluster.statistics.mixed.firstWrites++;
    if (isLong) cluster.statistics.mixed.longKeys++;
    this.#check.acknowledged(database, key);
  }

  async #list(redis: RedisConnection, database: number): Promise<readonly string[]> {
    const judge = this.#check.beforeListing(database);
    const [reply] = await redis.call(['keys', '*']);
    const keys = partsOf(reply).map(shown);
    judge(keys);
    return keys;
  }

  /** Moves a key that has never been moved, and looks for it in the destination and then in the source. */
  async #move(): Promise<void> {
    const { cluster, prng } = this.#parts;
    const { moves, written } = this.#check;
    const destinations = written.size > 1 && !chance(prng, ANY_DESTINATION_CHANCE) ? [...written.keys()] : DATABASES;
    const candidates = [...written].flatMap(([from, keys]) =>
      destinations.flatMap((to) => keys.flatMap((key) => (to === from || moves.has(key) ? [] : { key, from, to }))),
    );
    if (candidates.length === 0) return;
    const move: KeyMove = pick(prng, candidates);
    await this.#connected([move.from, move.to, move.from], async (all) => {
      const [mover, destination, source] = all as [RedisConnection, RedisConnection, RedisConnection];
      this.#check.moving(move);
      if (moves.size % PAUSE.everyMoves === 0) this.#pause(mover, move.from);
      if (chance(prng, SWEEP.chance)) cluster.after(prng.uint32() % SWEEP.withinMs, () => this.#sweep());
      if (cluster.isAmidFaults) this.#amidFaults.add(move.key);
      const [reply] = await mover.send([['move', move.key, String(move.to)]]);
      if (reply === 1) cluster.statistics.mixed.keysMoved++;
      if (reply === 1) this.#check.acknowledged(move.to, move.key);
      if (!(await this.#list(destination, move.to)).includes(move.key)) return;
      this.#check.moved(move, (await this.#list(source, move.from)).includes(move.key));
    });
  }

  #pause({ served }: RedisConnection, database: number): void {
    const keyspace = served?.router.databases[database];
    if (!served || keyspace === undefined) return;
    const at = this.#parts.cluster.replicas.find((each) => each.served === served);
    at?.request(() => void pauseMoves(served.router, keyspace, PAUSE.ms).catch(() => undefined));
  }

  /** Has every replica settle the moves whose records it holds. That takes two sweeps. */
  #sweep(): void {
    for (const at of this.#parts.cluster.replicas) {
      const moves = at.served?.sweeper;
      if (moves !== undefined) at.request(() => void moves.sweep().then(() => moves.sweep()));
    }
  }

  #mayMove(): boolean {
    const { cluster } = this.#parts;
    return cluster.engine === 'raft' || cluster.engine === 'semisync';
  }

  /** Whether a replica has the private record of a move. */
  #hasRecords(): boolean {
    return this.#parts.cluster.replicas.some(
      ({ served }) =>
        served?.takesClients === true &&
        [...served.members.values()].some(
          ({ reader }) =>
            'unsettledRecords' in reader &&
            reader.unsettledRecords?.(1).some(([name]) => !name.startsWith(PRIVATE.once)),
        ),
    );
  }

  /** Finds each key that was to be moved in exactly one database. Rejects while a move is unfinished. */
  async #locateMoved(): Promise<void> {
    const check = this.#check;
    if (check.moves.size === 0) return;
    this.#sweep();
    const listings = new Map<number, readonly string[]>();
    // Only the second pass is sure to see the outcome of moves that the first has found finished.
    for (const database of [...DATABASES, ...DATABASES]) {
      await this.#connected([database], async (all) => {
        for (const redis of all) listings.set(database, await this.#list(redis, database));
      });
      if (this.#hasRecords()) throw new KvorumError('busy');
    }
    for (const move of check.moves.values()) {
      const [isInSource, isInDestination] = [move.from, move.to].map((each) => listings.get(each)?.includes(move.key));
      if (isInDestination === true) check.moved(move, isInSource === true);
      else if (isInSource !== true) check.vanished(move);
      if (isInDestination === true && this.#amidFaults.has(move.key))
        this.#parts.cluster.statistics.mixed.worldsMoving = 1;
    }
  }
}
