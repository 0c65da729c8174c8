import { recordsOf } from '../../../../transfer/archive/contents.js';
import { restorableSpans } from '../../../../transfer/archive/coverage.js';
import { CLAIM_MS } from '../../../../transfer/archive/source.js';
import { createPrng } from '../../../../base/prng.js';
import { DeltaHistories } from '../../checks/archive/deltas.js';
import { PartitionHistories } from '../../checks/archive/histories.js';
import { MoveHistories } from '../../checks/archive/moves.js';
import { contentsOf, RestoreChecks } from '../../checks/archive/restores.js';
import { Archivers } from '../../clients/archive/archivers.js';
import { putOf, TAGS } from '../../clients/mixed/client.js';
import type { Cluster } from '../../clients/mixed/cluster.js';
import { Connection } from '../../clients/mixed/connection.js';
import type { ArchivePlan } from '../../plan/plan.js';
import { pick } from '../../plan/random.js';
import { Violation, type Observer } from '../../world/types.js';
import type { ClientsOptions } from './clients.js';
import { Reverting } from './reverting.js';

/** A dead archiver's claim runs out, a stalled request ends, and every partition gets a snapshot. */
const CATCH_UP_MS = CLAIM_MS + 10_000;
/** The time without faults in which no gap may open. Short chains are renewed and expire in it. */
const CALM_MS = 2500;
const STEP_MS = 100;

/** Archives a mixed world, and checks the archive when the clients have finished. */
export class Archiving {
  readonly histories: PartitionHistories;
  readonly deltas: DeltaHistories;
  readonly moves: MoveHistories;
  readonly #parts: ClientsOptions;
  readonly #cluster: Cluster;
  readonly #plan: ArchivePlan;
  readonly #archivers: Archivers;
  readonly #reverting: Reverting | undefined;
  /** The cluster time at which the faults ended. */
  #healedMs = 0;

  constructor(parts: ClientsOptions, cluster: Cluster, plan: ArchivePlan) {
    this.#parts = parts;
    this.#cluster = cluster;
    this.#plan = plan;
    this.histories = new PartitionHistories(
      () => cluster.nowMs,
      () => cluster.replicas,
    );
    this.deltas = new DeltaHistories(this.histories, () => cluster.nowMs, parts.plan.mixed?.partitions ?? 1);
    this.moves = new MoveHistories(this.histories);
    this.#archivers = new Archivers(cluster, parts.world.time, plan);
    if (plan.reverts === true) this.#reverting = new Reverting(parts, cluster, this.histories, this.#archivers.bucket);
    cluster.statistics.archive.worlds = 1;
  }

  get observers(): readonly Observer[] {
    return [this.histories, this.deltas, this.moves, ...(this.#reverting?.observers ?? [])];
  }

  start(): void {
    this.#archivers.start();
    this.#reverting?.start();
  }

  heal(): void {
    this.#healedMs = this.histories.latestMs;
  }

  /** Requires that the archive of a healed cluster catches up, and then has no gap. Throws Violation. */
  async catchUp(): Promise<void> {
    const [cluster, { run }] = [this.#cluster, this.#parts];
    await this.#reverting?.finish();
    await run(this.#archivers.healedMs, () => false);
    const [fromMs] = await this.#awaitPresent();
    const prng = createPrng(this.#plan.seed).fork('calm');
    const connection = new Connection('archived', cluster, prng);
    for (const untilMs = cluster.nowMs + CALM_MS; cluster.nowMs < untilMs;) {
      const put = putOf(`${pick(prng, TAGS)}archived`, `${cluster.nowMs}`);
      connection.retryUntilDone(() => connection.write({ operations: [put] })).catch((error) => cluster.fail(error));
      await run(cluster.nowMs + 2 * STEP_MS, () => false);
    }
    const [presentMs, [sinceMs, toMs]] = await this.#awaitPresent();
    if (sinceMs > Math.max(fromMs, toMs - this.#plan.keepMs))
      throw new Violation(
        'archive-without-gap',
        `no fault lies between ${fromMs} and ${presentMs}, and ${sinceMs} ends a gap`,
      );
  }

  /** Waits until the present time is restorable. Returns that time and the last span. */
  async #awaitPresent(): Promise<readonly [number, readonly [number, number]]> {
    const cluster = this.#cluster;
    const presentMs = Math.max(...cluster.replicas.map(({ served }) => served?.time.nowMs() ?? 0));
    let last: readonly [number, number] | undefined;
    for (const untilMs = cluster.nowMs + CATCH_UP_MS; cluster.nowMs < untilMs;) {
      await this.#parts.run(cluster.nowMs + STEP_MS, () => false);
      const contents = await contentsOf(this.#archivers.bucket.versions.at(-1)?.objects ?? new Map()).catch(() => null);
      const spans = contents === null ? [] : restorableSpans(contents);
      last = spans.at(-1);
      // In a renewal, the new chain may be stored before the old chain's last read. That read closes the hole between them.
      const chains = contents === null ? [] : recordsOf(contents, 'chain');
      const isHoleUnread = chains.some(({ end, toMs }) => end === null && toMs === spans.at(-2)?.[1]);
      if (last !== undefined && last[1] >= presentMs && !isHoleUnread) return [last[1], last];
    }
    throw new Violation('archive-catches-up', `${CATCH_UP_MS} ms after ${presentMs}, the archive ends at ${last?.[1]}`);
  }

  /** Restores drawn moments from the versions that the bucket has had. Throws Violation. */
  async check(): Promise<void> {
    const { deltas, histories, moves } = this;
    const { keepMs, seed } = this.#plan;
    await new RestoreChecks({
      histories,
      deltas,
      moves,
      keepMs,
      prng: createPrng(seed).fork('restores'),
      statistics: this.#cluster.statistics.archive,
      healedMs: this.#healedMs,
    }).check([...this.#archivers.bucket.versions]);
  }
}
