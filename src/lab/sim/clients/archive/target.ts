import { SEGMENTS } from '../../../../transfer/archive/names.js';
import type { ArchiveTarget, StoredObject } from '../../../../transfer/archive/target.js';
import { KvorumError } from '../../../../base/errors/error.js';
import type { Prng } from '../../../../base/prng.js';
import { chance, pick } from '../../plan/random.js';
import { exponential } from '../../world/chance.js';
import { Violation } from '../../world/types.js';
import type { Cluster } from '../mixed/cluster.js';

export type Objects = ReadonlyMap<string, Uint8Array>;

/** The objects of a bucket at a true time. */
export interface BucketVersion {
  readonly objects: Objects;
  readonly storedMs: number;
  /** True once objects were deleted after the bucket had run full. The contents may then list expired times that are gone. */
  readonly wasFreed: boolean;
}

const ADDRESS = 's3://simulated/archive';
const LATENCY_MS = 4;
/** The chances per request while faults last. An outage fails all requests for its time. */
const FAULTS = { outage: 0.004, stall: 0.015, refusal: 0.04, tear: 0.04, lostAnswer: 0.04 } as const;
const TROUBLE_MS = [200, 600, 2500];

/** A target that holds `objects` and answers at once, for the checks. */
export function frozenTarget(objects: Objects): ArchiveTarget {
  const refuse = (): never => {
    throw new Violation('archive-unchanged', 'a reader changes the archive');
  };
  return {
    address: ADDRESS,
    get: (name) => Promise.resolve(objects.get(name)?.slice() ?? null),
    list: (folder) => listing(Promise.resolve(listed(objects, folder))),
    put: refuse,
    delete: refuse,
    close: () => undefined,
  };
}

function listed(objects: Objects, folder: string): StoredObject[] {
  return [...objects].flatMap(([name, { length }]) => (name.startsWith(folder) ? { name, bytes: length } : []));
}

async function* listing(objects: Promise<readonly StoredObject[]>): AsyncGenerator<StoredObject> {
  yield* await objects;
}

function failure(what: string): KvorumError {
  return new KvorumError('external_unavailable', `${ADDRESS} ${what}`);
}

/** The process that uses a bucket. */
export interface BucketUser {
  readonly isDead: boolean;
  /** Called when a write was torn, which may be because the process has died. */
  onTorn(): void;
}

/** A bucket in memory that fails, stalls, tears writes and loses answers while faults last. */
export class Bucket {
  readonly objects = new Map<string, Uint8Array>();
  /** The objects after each acknowledged segment and each deletion, oldest first. */
  readonly versions: BucketVersion[] = [];
  readonly #cluster: Cluster;
  readonly #prng: Prng;
  /** The content with which each name was first written. */
  readonly #contents = new Map<string, Uint8Array>();
  #outageUntilMs = 0;
  #isFull = false;
  #hasRefused = false;
  #wasFreed = false;

  constructor(cluster: Cluster, prng: Prng) {
    this.#cluster = cluster;
    this.#prng = prng;
  }

  /** Refuses writes until an object is deleted, or the faults end. */
  fillUp(): void {
    this.#isFull = true;
  }

  targetOf(user: BucketUser): ArchiveTarget {
    const { objects } = this;
    return {
      address: ADDRESS,
      get: (name) => this.#request(user, () => objects.get(name)?.slice() ?? null),
      list: (folder) => listing(this.#request(user, () => listed(objects, folder))),
      put: async (name, bytes) => {
        const content = new Uint8Array(bytes);
        await this.#request(user, () => this.#put(user, name, content));
        if (name.startsWith(SEGMENTS)) this.#keepVersion();
      },
      delete: (names) => this.#request(user, () => this.#delete(names)),
      close: () => undefined,
    };
  }

  #put(user: BucketUser, name: string, content: Uint8Array): void {
    if (this.#isFull && this.#cluster.isAmidFaults) {
      this.#hasRefused = true;
      this.#cluster.statistics.archive.writesOverQuota++;
      throw new KvorumError('external_refused', `${ADDRESS} is full`);
    }
    if (Buffer.compare(this.#contents.get(name) ?? content, content) !== 0)
      this.#cluster.fail(new Violation('archive-written-once', `${name} is written with a second content`));
    this.#contents.set(name, content);
    const isTorn = this.#happens('tear');
    this.objects.set(name, isTorn ? content.subarray(0, this.#prng.between(0, content.length - 1)) : content);
    if (!isTorn) return;
    this.#cluster.statistics.archive.writesTorn++;
    user.onTorn();
    throw failure(`broke off ${name}`);
  }

  #delete(names: readonly string[]): void {
    const isTorn = this.#happens('tear');
    for (const name of names.filter(() => !isTorn || chance(this.#prng, 0.5)))
      this.#cluster.statistics.archive.objectsDeleted += Number(this.objects.delete(name));
    [this.#isFull, this.#wasFreed] = [false, this.#hasRefused];
    this.#keepVersion();
    if (isTorn) throw failure('broke off a deletion');
  }

  #keepVersion(): void {
    this.versions.push({ objects: new Map(this.objects), storedMs: this.#cluster.nowMs, wasFreed: this.#wasFreed });
  }

  #happens(fault: keyof typeof FAULTS): boolean {
    return this.#cluster.isAmidFaults && chance(this.#prng, FAULTS[fault]);
  }

  async #travel(): Promise<void> {
    const isStalled = this.#happens('stall');
    this.#cluster.statistics.archive.requestsStalled += Number(isStalled);
    await this.#cluster.sleep(isStalled ? pick(this.#prng, TROUBLE_MS) : LATENCY_MS * exponential(this.#prng));
  }

  /** A request that is under way takes effect even if its process dies. A dead process gets no answer. */
  async #request<T>(user: BucketUser, effect: () => T): Promise<T> {
    const cluster = this.#cluster;
    if (user.isDead) return await new Promise<never>(() => undefined);
    try {
      await this.#travel();
      if (this.#happens('outage')) this.#outageUntilMs = cluster.nowMs + pick(this.#prng, TROUBLE_MS);
      if (cluster.nowMs < this.#outageUntilMs || this.#happens('refusal')) throw failure('is unavailable');
      const result = effect();
      await this.#travel();
      if (this.#happens('lostAnswer')) throw failure('has not answered');
      return result;
    } catch (error) {
      cluster.statistics.archive.requestsFailed++;
      throw error;
    } finally {
      await this.#unlessDead(user);
    }
  }

  #unlessDead({ isDead }: BucketUser): Promise<void> {
    return isDead ? new Promise(() => undefined) : Promise.resolve();
  }
}
