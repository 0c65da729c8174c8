import { readFileSync } from 'node:fs';
import t from 'tap';
import { originOf, replicaId, type OriginId } from '../../src/base/brand.js';
import { GENERATIONS_LEVEL, MERGE_LEVEL } from '../../src/kv/feature-level.js';
import { describeValue } from '../../src/lab/sim/checks/merging/describe.js';
import { MergeHistory } from '../../src/lab/sim/checks/merging/history.js';
import { isExpired, type Value } from '../../src/lab/sim/checks/merging/specification.js';
import { NEVER, WHOLE } from '../../src/lab/sim/checks/merging/updates.js';
import { commandOf } from '../../src/lab/sim/clients/mixed/client.js';
import type { MergeCommand } from '../../src/replica/groups/leaderless/merge-executor.js';

/** The key k after a common past and two concurrent sides, of which the second is later. The past is at time 0, the rest at 100. */
function merged(level: number, ...sides: readonly [past: string, first: string, second: string]): string {
  const history = new MergeHistory();
  const vector = new Map<OriginId, number>();
  for (const [at, side] of sides.entries()) {
    const dot = { origin: originOf(replicaId(`n${at}`), '0000000000000001'), seq: 1 };
    const seen = new Map([...vector].slice(0, 1));
    const commands = side === '' ? [] : [commandOf(side.split('; ').map((line) => line.split(' ')))];
    history.add({
      dot,
      counter: at + 1,
      dependencies: seen,
      writes: [],
      execution: { commands, seen, nowMs: at === 0 ? 0 : 100, level, uncollected: [] },
    });
    vector.set(dot.origin, 1);
  }
  return describeValue(history.valueAt('k', vector, 100)).replace(' until Infinity', '');
}

const TIMELINES = [
  ['incrby k 1', 'incrby k 2', 'incrby k 4', 'string 7'],
  ['incrby k 1', 'incrby k 2', 'set k 10', 'string 12'],
  ['incrby k 1', 'incrby k 2', 'del k', 'string 2'],
  ['set k a', 'set k b', 'del k', 'absent'],
  ['set k a', 'del k', 'set k b', 'string b'],
  ['set k a', 'set k b', 'set k c pxat 50', 'absent'],
  ['hset k a 1', 'hset k a 2; hset k b 2', 'hset k a 3', 'hash 2 a 3 b 2'],
  ['hincrby k a 1', 'hincrby k a 2', 'hdel k a', 'hash 1 a 2'],
  ['sadd k a b c', 'sadd k a', 'srem k a b', 'set 2 a c'],
  ['zadd k 1 a', 'zadd k 5 a; zincrby k 1 a', 'zadd k 2 a', 'zset 1 a 3'],
  ['', 'pfadd k a b', 'pfadd k b c', 'hyperloglog 3'],
  ['set k a', 'pexpire k 900', 'pexpire k 400', 'string a until 1000'],
  ['set k a px 500', 'persist k', 'pexpire k 900', 'string a'],
  ['set k 9 px 50', 'incrby k 1', 'incrby k 1', 'string 2'],
  ['set k 9 px 500', 'incrby k 1', 'del k', 'string 1 until 500'],
  ['', 'hset k a 1', 'sadd k a', 'hash 1 a 1'],
] as const;

for (const [past, first, second, expected] of TIMELINES) {
  for (const level of [MERGE_LEVEL, GENERATIONS_LEVEL])
    t.equal(merged(level, past, first, second), expected, `after "${past}", "${first}" is concurrent with "${second}"`);
}
t.equal(merged(MERGE_LEVEL, '', 'set k b', 'set k c pxat 50'), 'string b', 'a passed deadline is a DEL at level 4');
t.equal(merged(GENERATIONS_LEVEL, '', 'set k b', 'set k c pxat 50'), 'absent', 'and is written at level 5');

t.test('an older sibling from before a switch is shown once the newer one has expired', async (t) => {
  const history = new MergeHistory(true);
  const origin = originOf(replicaId('n0'), '0000000000000001');
  for (const [seq, value, expiresAtMs] of [
    [1, 'old', null],
    [2, 'new', 50],
  ] as const) {
    const dot = { origin, seq };
    const write = { dot, origin, counter: seq, kind: 'put', key: 'k', value, expiresAtMs, context: null } as const;
    history.add({ dot, counter: seq, dependencies: new Map(), writes: [write] });
  }
  const shown = [49, 50].map((nowMs) => history.valueAt('k', new Map([[origin, 2]]), nowMs)?.elements.get(WHOLE));
  t.strictSame(shown, ['new', 'old']);
});

const READS: Record<string, (value: Value | null, args: string[], nowMs: number) => unknown> = {
  get: (value) => value?.elements.get(WHOLE) ?? null,
  exists: (value) => Number(value !== null),
  type: (value) => value?.type ?? 'none',
  ttl: (value, _, nowMs) => (value?.deadline === NEVER ? -1 : ((value?.deadline ?? 0) - nowMs) / 1000),
  hgetall: (value) => [...(value?.elements ?? [])].map((pair) => pair.join(' ')).toSorted(),
  hlen: (value) => value?.elements.size,
  pfcount: (value) => value?.elements.size,
  smembers: (value) => [...(value?.elements.keys() ?? [])].toSorted(),
  zmscore: (value, members) => members.map((member) => value?.elements.get(member) ?? null),
};

/** A member in a timeline of src/kv/merged/EXPIRY.md. */
class Region {
  readonly vector = new Map<OriginId, number>();
  readonly origin: OriginId;
  counter = 0;
  groupMs = 0;
  readonly #history: MergeHistory;
  #level = GENERATIONS_LEVEL;
  #aheadMs = 0;

  constructor(history: MergeHistory, at: number) {
    this.#history = history;
    this.origin = originOf(replicaId(`n${at}`), '0000000000000001');
  }

  /** Returns the reply to a read. The specification has no replies to writes. */
  perform(line: string): unknown {
    const [name = '', key = '', ...args] = line
      .replace(/^(expire(?:at)? .*)/, 'p$1000')
      .replace(/ ex(at)? (\d+)/, ' px$1 $2000')
      .replace(/^incr (.*)/, 'incrby $1 1')
      .split(' ');
    const nowMs = this.groupMs + this.#aheadMs;
    const valueOf = (each: string) => this.#history.valueAt(each, this.vector, nowMs);
    if (name in READS) return READS[name]?.(valueOf(key), args, nowMs);
    if (name === 'mget') return [key, ...args].map((each) => this.perform(`get ${each}`));
    if (name === 'dbsize') return [...this.#history.keys].filter(valueOf).length;
    if (name === 'clock') this.#aheadMs = 1000 * Number(key);
    else if (name === 'level') this.#level = Number(key);
    else if (name !== 'hset') this.#write(commandOf([[name, key, ...args]]));
    else while (args.length > 0) this.#write(commandOf([[name, key, ...args.splice(0, 2)]]));
    return undefined;
  }

  settle(): void {
    const expired = [...this.#history.keys].filter((key) =>
      this.#history.stateAt(key, this.vector).generations.some((each) => isExpired(each, this.groupMs)),
    );
    this.#write({ operations: [], upkeep: { expiring: { fromMs: 0, toMs: this.groupMs }, expired } });
  }

  #write(command: MergeCommand): void {
    const { origin, vector } = this;
    const [seen, seq, nowMs] = [new Map(vector), (vector.get(origin) ?? 0) + 1, this.groupMs + this.#aheadMs];
    const execution = { commands: [command], seen, nowMs, level: this.#level, uncollected: [] };
    this.#history.add({ dot: { origin, seq }, counter: ++this.counter, dependencies: seen, writes: [], execution });
    vector.set(origin, seq);
  }
}

function heal(regions: readonly Region[]): void {
  for (const region of regions) {
    for (const { origin, vector } of regions) region.vector.set(origin, vector.get(origin) ?? 0);
    region.counter = Math.max(...regions.map(({ counter }) => counter));
  }
}

const NAMES = ['eu', 'us', 'ap'];
const DOCUMENTED = [...readFileSync('src/kv/merged/EXPIRY.md', 'utf8').matchAll(/(.*):\n\n```timeline\n([^`]*)\n```/g)];

t.ok(DOCUMENTED.length > 10);
for (const [, title, lines = ''] of DOCUMENTED) {
  const history = new MergeHistory();
  const regions = NAMES.map((_, at) => new Region(history, at));
  for (const line of lines.toLowerCase().split('\n')) {
    const [, second, who, commands = '', expected] = /^(\d+) +(\w+) *(.*?)(?: → (.*))?$/.exec(line) ?? [];
    for (const region of regions) region.groupMs = 1000 * (1000 + Number(second));
    if (who === 'settle') {
      heal(regions);
      regions[0]?.settle();
    }
    if (who === 'heal' || who === 'settle') heal(regions);
    for (const region of regions.filter((_, at) => who === 'all' || who === NAMES[at])) {
      const replies = commands.split('; ').flatMap((each) => region.perform(each));
      if (who === 'all' && expected !== undefined)
        t.equal(replies.map(String).join(' '), expected, `${title}: ${line}`);
    }
  }
}
