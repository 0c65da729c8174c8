import type { ReplicaId } from '../../../base/brand.js';
import type { Clock } from '../../../base/clock.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { Scheduler } from '../../../base/scheduler.js';
import type { Libraries } from '../../../commands/libraries.js';
import { LibraryCompiler } from '../../../commands/library-compiler.js';
import type { CommandResult, Operation } from '../../../kv/types.js';
import type { Keyspace } from '../../keyspace.js';
import type { FunctionControl } from '../../system-control.js';
import { changeOfLibraries, type AppliedLibraries } from './library-records.js';

/** Attempts at a compare-and-swap. Each replica makes one at a time, and each conflict is another replica's success. */
const ATTEMPTS_MAX = 100;
/** The least time between two attempts to learn that every replica has the libraries. */
const CONFIRM_MS = 1000;

export interface FunctionLibrariesOptions {
  /** The system group, for reads. */
  readonly store: Pick<Keyspace, 'leader' | 'read'>;
  readonly group: {
    readonly libraries: Pick<AppliedLibraries, 'current' | 'read'>;
    readonly member: { readonly caughtUp: boolean };
  };
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly scheduler: Pick<Scheduler, 'nextTurn'>;
  readonly mintNonce: () => string;
  /** The members that are down. */
  absent(): readonly ReplicaId[];
  submit(operations: readonly Operation[]): Promise<CommandResult>;
  /** Waits until all connected replicas have applied this replica's metadata; resolves to those that timed out. */
  awaitPropagation(): Promise<readonly ReplicaId[]>;
}

type Edit<Edited> = (libraries: Libraries, compiler: LibraryCompiler) => Promise<Edited>;

/** Reads and changes the function libraries, which are stored in the system group (library-records.ts). */
export class FunctionLibraries implements FunctionControl {
  isCutOff = false;
  readonly #options: FunctionLibrariesOptions;
  /** Settles when the last of this replica's changes has ended. */
  #lastChange: Promise<unknown> = Promise.resolve();
  /** The revision of the libraries that every replica is known to have applied. */
  #confirmedRevision = 0;
  #confirmAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: FunctionLibrariesOptions) {
    this.#options = options;
  }

  get known(): Libraries {
    return this.#options.group.libraries.current;
  }

  get isCaughtUp(): boolean {
    return this.#options.group.member.caughtUp;
  }

  /** After a failure no request waits until the system group has a leader, so keyspaces with a quorum stay available. */
  catchUp(): Promise<void> | null {
    if (this.isCutOff && this.#options.store.leader() === null) return null;
    return this.#readIndex().catch(() => undefined);
  }

  #readIndex(): Promise<void> {
    return new Promise((resolve, reject) => {
      const onReadable = (): void => {
        this.isCutOff = false;
        resolve();
      };
      const onError = (_token: number, error: KvorumError): void => {
        this.isCutOff = true;
        reject(error);
      };
      this.#options.store.read('linearizable', { onReadable, onError }, 0);
    });
  }

  isEverywhere(): boolean {
    const { revision } = this.known;
    if (revision <= this.#confirmedRevision) return true;
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs >= this.#confirmAtMs && this.#options.absent().length === 0) void this.#confirm(revision);
    return false;
  }

  async #confirm(revision: number): Promise<void> {
    const options = this.#options;
    this.#confirmAtMs = Number.POSITIVE_INFINITY;
    const late = await options.awaitPropagation();
    if (late.length + options.absent().length === 0) this.#confirmedRevision = revision;
    this.#confirmAtMs = options.clock.monotonicMs() + CONFIRM_MS;
  }

  async change<Edited extends { readonly libraries: Libraries }>(
    edit: Edit<Edited>,
    onProgress: () => void,
  ): Promise<Edited> {
    await this.#readIndex();
    // Changes are serialized here: workers that all load their library at their start would otherwise keep conflicting.
    const stored = this.#lastChange.then(() => this.#store(edit, onProgress));
    this.#lastChange = stored.then(
      () => undefined,
      () => undefined,
    );
    const edited = await stored;
    const late = await this.#options.awaitPropagation();
    if (late.length === 0) return edited;
    const detail = `The change is made, but not yet confirmed by ${late.join(', ')}, which may still use the previous libraries`;
    throw new KvorumError('outcome_unknown', detail);
  }

  async #store<Edited extends { readonly libraries: Libraries }>(
    edit: Edit<Edited>,
    onProgress: () => void,
  ): Promise<Edited> {
    const options = this.#options;
    const pause = (): Promise<void> => new Promise((resolve) => options.scheduler.nextTurn(resolve));
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const before = options.group.libraries.read();
      const edited = await edit(before, new LibraryCompiler({ mintNonce: options.mintNonce, pause, onProgress }));
      const operations = changeOfLibraries(before, edited.libraries);
      if (operations === null) return edited;
      const status = (await options.submit(operations)).operations[0]?.status;
      if (status === 'created' || status === 'replaced') return edited;
    }
    throw new KvorumError('busy', 'The function libraries keep being changed concurrently: try again');
  }
}
