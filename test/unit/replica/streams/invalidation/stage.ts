/** Three replicas on virtual time, with clients that cache the key `k`. */
import type { Test } from 'tap';
import { assert, assertDefined } from '../../../../../src/base/assert.js';
import type { Keyspace } from '../../../../../src/replica/router.js';
import { groupsOf } from '../../../../../src/replica/routing/keyspace-admin.js';
import type { VirtualNode } from '../../../../fixtures/virtual-cluster.js';
import {
  startVirtualRedis,
  type VirtualOptions,
  type VirtualRedis,
  type VirtualSocket,
} from '../../../../fixtures/virtual-redis.js';

const POLL_MS = 10;
/** Two ticks of tracking, after which the gaps of new sources are over. */
export const CALM_MS = 1100;
/** Makes a member that misses `Stage.outrunLog` need a snapshot or a full sync. */
export const SHORT_LOG: VirtualOptions = { storage: { retainBytes: 0, checkpointBytes: 65_536 } };

export function groupAt({ router }: VirtualNode): Keyspace {
  return assertDefined(
    groupsOf(router.defaultKeyspace)[router.defaultKeyspace.partitions?.of('k') ?? 0],
    'k has a group',
  );
}

export class Client {
  readonly #socket: VirtualSocket;
  readonly #stage: Stage;
  readonly #replies: string[] = [];
  /** The invalidations since the last reply. */
  pushes: string[] = [];

  constructor(stage: Stage, node: VirtualNode) {
    this.#stage = stage;
    this.#socket = stage.redis.connectTo(node);
    this.#socket.on('written', () => {
      for (const each of this.#socket.take()) {
        if (each.startsWith('!')) this.pushes.push(each);
        else {
          this.#replies.push(each);
          this.pushes = [];
        }
      }
    });
  }

  /** Sends a pipeline that must succeed, and returns the last reply. */
  async call(...commands: readonly string[]): Promise<string | undefined> {
    this.#socket.send(...commands);
    await this.#stage.redis.cluster.until('the replies', () => this.#replies.length === commands.length);
    const error = this.#replies.find((reply) => reply.startsWith('-'));
    assert(error === undefined, `the commands succeed: ${error}`);
    return this.#replies.splice(0).at(-1);
  }

  isInvalidatedWithin(ms: number): Promise<boolean> {
    return this.#stage.within(ms, () => this.pushes.some((push) => /\b(all|k)\b/.test(push)));
  }
}

export class Stage {
  readonly redis: VirtualRedis;

  static async start(t: Test, keyspace: object, options: VirtualOptions = {}): Promise<Stage> {
    const stage = new Stage(await startVirtualRedis(t, { replicas: 3, keyspaces: { default: keyspace }, ...options }));
    await stage.redis.sleep(CALM_MS);
    return stage;
  }

  private constructor(redis: VirtualRedis) {
    this.redis = redis;
  }

  /** The replicas: first the leader of `k`, if any, and last those without a copy. */
  get nodes(): readonly [VirtualNode, VirtualNode, VirtualNode] {
    const rank = (node: VirtualNode): number =>
      groupAt(node).isRemote === true ? 2 : Number(groupAt(node).leader()?.isSelf !== true);
    return this.redis.nodes.toSorted((one, other) => rank(one) - rank(other)) as [
      VirtualNode,
      VirtualNode,
      VirtualNode,
    ];
  }

  async within(ms: number, condition: () => boolean): Promise<boolean> {
    const { clock } = this.redis.service;
    const lastMs = clock.monotonicMs() + ms - POLL_MS;
    while (!condition() && clock.monotonicMs() < lastMs) await this.redis.sleep(POLL_MS);
    return condition();
  }

  call(node: VirtualNode, ...commands: readonly string[]): Promise<string | undefined> {
    return new Client(this, node).call(...commands);
  }

  async track(node: VirtualNode, ...setup: readonly string[]): Promise<Client> {
    const client = new Client(this, node);
    await client.call('hello 3', ...setup, 'client tracking on', 'exists other');
    await this.redis.sleep(CALM_MS);
    return client;
  }

  /** Returns a client that has read `k`, and has kept it for a while. */
  async cache(node: VirtualNode, ...setup: readonly string[]): Promise<Client> {
    const client = await this.track(node, ...setup);
    await client.call('get k');
    assert(!(await client.isInvalidatedWithin(CALM_MS)), 'a calm cluster invalidates nothing');
    return client;
  }

  link(action: 'cut' | 'heal', node: VirtualNode, peers = this.redis.nodes): void {
    for (const { router } of peers) this.redis.network[action](node.router.self, router.self);
  }

  async outrunLog(node: VirtualNode): Promise<void> {
    for (let left = 6; left > 0; left--) {
      await this.call(node, `set filler ${'x'.repeat(200_000)}`);
      await this.redis.sleep(60);
    }
  }
}
