/** The production undo beside an archived virtual cluster, in which `bad` and `good` write the keyspace `likes`. */
import type { Test } from 'tap';
import { localSource } from '../../../../src/api/archive-source.js';
import { hurryArchivers, stepRewind } from '../../../../src/api/revert-steps.js';
import { RevertWrites } from '../../../../src/api/revert-writes.js';
import { authorOf, partsOf } from '../../../../src/base/author.js';
import { differenceText } from '../../../../src/cli/output/undo-values.js';
import { SimulatedFileSystem } from '../../../../src/storage/memory/simulated-file-system.js';
import { RunHost, RunStore } from '../../../../src/storage/runs/index.js';
import { completeCatalog } from '../../../../src/transfer/archive/catalog.js';
import { decodeUnits, encodeUnits, type RevertTarget } from '../../../../src/transfer/revert/target.js';
import { CLIENTS } from '../../../../src/transfer/revert/undo-traces.js';
import { undo, type KeyAction, type Undone, type UndoRequest } from '../../../../src/transfer/revert/undo.js';
import { Archived } from '../archive/archived-redis.js';

export type Line = string | readonly string[];

/** Lists a key as cells: the key itself for a string or a list, and otherwise `key/element`. */
const CELLS = `local cells = {}
for _, key in ipairs(redis.call('KEYS', ARGV[1] .. '*')) do
  local kind = redis.call('TYPE', key).ok
  local function pairsOf(flat) for at = 1, #flat, 2 do cells[key .. '/' .. flat[at]] = flat[at + 1] end end
  if kind == 'string' then cells[key] = redis.call('GET', key)
  elseif kind == 'list' then cells[key] = table.concat(redis.call('LRANGE', key, 0, -1), ',')
  elseif kind == 'hash' then pairsOf(redis.call('HGETALL', key))
  elseif kind == 'zset' then pairsOf(redis.call('ZRANGE', key, 0, -1, 'WITHSCORES'))
  elseif kind == 'set' then for _, member in ipairs(redis.call('SMEMBERS', key)) do cells[key .. '/' .. member] = 'in' end
  else for _, entry in ipairs(redis.call('XRANGE', key, '-', '+')) do cells[key .. '/' .. entry[1]] = entry[2][2] end end
end
return cjson.encode(cells)`;

export interface Attempt extends Partial<UndoRequest> {
  /** Wraps each request that writes. */
  readonly around?: (write: () => ReturnType<RevertTarget['write']>) => ReturnType<RevertTarget['write']>;
  readonly featureLevel?: number;
}

export interface Result extends Undone {
  /** Each kept key or element as a line. */
  readonly lines: readonly string[];
  readonly actions: readonly KeyAction[];
}

const lineOf = (kept: KeyAction): string =>
  kept.action === 'keep'
    ? [kept.key, differenceText(kept.difference!), `(${kept.reason})`, partsOf(kept.author ?? null).client ?? []]
        .flat()
        .join(' ')
    : kept.action;

export class UndoSite {
  readonly archived: Archived;
  #sinceMs = 0;
  #loads = 0;

  private constructor(archived: Archived) {
    this.archived = archived;
  }

  static async start(t: Test, likes: object = {}): Promise<UndoSite> {
    return new UndoSite(await Archived.start(t, likes));
  }

  readonly good = (...lines: readonly Line[]): Promise<readonly string[]> => this.archived.ask('n1', 'good', ...lines);
  readonly bad = (...lines: readonly Line[]): Promise<readonly string[]> => this.archived.ask('n2', 'bad', ...lines);

  /** Later undos select the writes from now on. */
  async begin(): Promise<void> {
    this.#sinceMs = Math.floor(await this.archived.between());
  }

  async cells(prefix = ''): Promise<Record<string, string>> {
    const [json = ''] = await this.good(['EVAL_RO', CELLS, '0', prefix]);
    return { ...JSON.parse(json) };
  }

  async undo({ around = (write) => write(), featureLevel, ...request }: Attempt = {}): Promise<Result> {
    const { cluster } = this.archived;
    const { router } = cluster.node(
      cluster.running.find((node) => node.router.keyspace('likes')?.leader()?.isSelf)?.id ?? 'n1',
    );
    const target: RevertTarget = {
      catalog: async () => ({ ...(await completeCatalog(localSource(router))), ...(featureLevel && { featureLevel }) }),
      hurry: () => hurryArchivers(router),
      rewind: (step) => stepRewind(router, step),
      write: (name, units, mode) => {
        const writes = new RevertWrites(router, router.keyspace(name)!, mode, authorOf(null, CLIENTS.undo, ''));
        return around(() => writes.run(decodeUnits(encodeUnits(units).slice())));
      },
    };
    const [fs, stores, actions, lines] = [
      new SimulatedFileSystem(),
      [] as RunStore[],
      [] as KeyAction[],
      [] as string[],
    ];
    const host = new RunHost({ fs, scheduler: cluster.time.scheduler, jobs: 'none' });
    const newStore = (): RunStore => {
      fs.makeDirSync(`/${stores.length}`);
      return stores[stores.push(new RunStore(host, `/${stores.length}`)) - 1]!;
    };
    const selection = { sinceMs: this.#sinceMs, keyspaces: [], prefix: '', by: ['bad'] };
    const undone = await undo(
      { ...selection, isPartial: false, invertsIncrements: false, ...request },
      {
        ...cluster.time,
        tail: await this.archived.tail(),
        cluster: target,
        scratch: { newStore, discard: () => Promise.resolve() },
        isDryRun: false,
        random: () => ++this.#loads,
        onKey: (action) => void (actions.push(action), lines.push(lineOf(action))),
        warn: () => undefined,
      },
    );
    for (const store of stores) await store.close();
    return { ...undone, actions, lines: lines.sort() };
  }
}
