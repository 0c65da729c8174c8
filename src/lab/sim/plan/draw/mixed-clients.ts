import { createPrng, type Prng } from '../../../../base/prng.js';
import type { CalmClientKind, MixedClientKind, MixedClientPlan } from '../mixed-clients.js';
import type { Plan } from '../plan.js';
import { pick } from '../random.js';

interface ClientTemplate {
  readonly count: readonly [min: number, max: number];
  /** Replaces `count` in a leaderless world. */
  readonly leaderlessCount?: ClientTemplate['count'];
  readonly thinkMeanMs: readonly number[];
  /** True if the client needs a leader-based keyspace. */
  readonly needsOrder: boolean;
  /** True if the client writes keys with a TTL. */
  readonly usesTime: boolean;
}

/** The clients of a merging keyspace are added with it (merging.ts). */
type DrawnKind = Exclude<MixedClientKind, 'merging' | CalmClientKind>;

const CLIENT_TEMPLATES: Readonly<Record<DrawnKind, ClientTemplate>> = {
  session: { count: [2, 3], thinkMeanMs: [20, 60], needsOrder: false, usesTime: false },
  expiry: { count: [1, 2], thinkMeanMs: [40, 100], needsOrder: false, usesTime: true },
  bank: { count: [2, 2], thinkMeanMs: [60, 150], needsOrder: true, usesTime: false },
  watch: { count: [2, 3], thinkMeanMs: [10, 100], needsOrder: true, usesTime: false },
  lock: { count: [2, 3], thinkMeanMs: [20, 200], needsOrder: true, usesTime: true },
  producer: { count: [1, 2], thinkMeanMs: [60, 200], needsOrder: true, usesTime: false },
  consumer: { count: [2, 2], thinkMeanMs: [30, 150], needsOrder: true, usesTime: false },
  collections: { count: [1, 1], thinkMeanMs: [20, 60], needsOrder: true, usesTime: false },
  pipeline: { count: [1, 2], thinkMeanMs: [60, 150], needsOrder: false, usesTime: false },
  multi: { count: [2, 2], thinkMeanMs: [100, 250], needsOrder: true, usesTime: false },
  pubsub: { count: [1, 1], thinkMeanMs: [100, 300], needsOrder: false, usesTime: false },
  databases: { count: [1, 1], leaderlessCount: [0, 1], thinkMeanMs: [150, 400], needsOrder: false, usesTime: false },
  functions: { count: [0, 1], thinkMeanMs: [100, 200], needsOrder: true, usesTime: false },
  flush: { count: [0, 1], thinkMeanMs: [100, 200], needsOrder: true, usesTime: false },
  fields: { count: [1, 1], thinkMeanMs: [30, 80], needsOrder: true, usesTime: true },
  leaderboard: { count: [1, 1], thinkMeanMs: [30, 80], needsOrder: true, usesTime: false },
  cache: { count: [0, 1], thinkMeanMs: [100, 200], needsOrder: true, usesTime: true },
  stream: { count: [2, 3], thinkMeanMs: [150, 400], needsOrder: false, usesTime: false },
  import: { count: [1, 1], thinkMeanMs: [20, 60], needsOrder: true, usesTime: false },
  tracking: { count: [2, 2], thinkMeanMs: [60, 150], needsOrder: false, usesTime: true },
  registration: { count: [1, 1], thinkMeanMs: [60, 150], needsOrder: true, usesTime: true },
  announcer: { count: [1, 1], thinkMeanMs: [80, 200], needsOrder: true, usesTime: true },
  services: { count: [1, 1], thinkMeanMs: [100, 200], needsOrder: true, usesTime: true },
  listener: { count: [1, 1], thinkMeanMs: [150, 400], needsOrder: false, usesTime: false },
  killer: { count: [0, 1], thinkMeanMs: [400, 1000], needsOrder: false, usesTime: false },
  subscriber: { count: [1, 1], thinkMeanMs: [40, 120], needsOrder: false, usesTime: false },
  quitter: { count: [2, 2], thinkMeanMs: [10, 100], needsOrder: true, usesTime: false },
  'large-string': { count: [1, 1], thinkMeanMs: [30, 80], needsOrder: true, usesTime: false },
};

/** Draws the clients. Each kind has its own PRNG fork, so adding a kind changes no other clients. */
export function drawMixedClients(prng: Prng, { leaderless }: Plan, timeFromMs: number): MixedClientPlan[] {
  const seed = prng.uint32();
  return (Object.keys(CLIENT_TEMPLATES) as DrawnKind[]).flatMap((kind) => {
    const { count, leaderlessCount = count, needsOrder, thinkMeanMs, usesTime } = CLIENT_TEMPLATES[kind];
    if (needsOrder && leaderless !== undefined) return [];
    const random = createPrng(seed).fork(kind);
    const behaviour = { fromMs: usesTime ? timeFromMs : 0, thinkMeanMs: pick(random, thinkMeanMs) };
    const length = random.between(...(leaderless === undefined ? count : leaderlessCount));
    return Array.from({ length }, () => ({ kind, seed: random.uint32(), ...behaviour }));
  });
}
