/** Writes log entries with the encoder of a build, and notes the outcomes that its state machine gives them. */
import { createHash } from 'node:crypto';
import { join } from 'node:path';
import { latin1ToBytes } from '../../../native-like/bytes/index.js';
import { assert } from '../../../src/base/assert.js';
import type * as Chunks from '../../../src/commands/chunks.js';
import type * as Execute from '../../../src/commands/execute.js';
import type * as BatchTime from '../../../src/kv/batch-time.js';
import { DEFAULT_CALLER } from '../../../src/kv/script-caller.js';
import type { KvState } from '../../../src/kv/state.js';
import type { CallRequest, Calls, Command } from '../../../src/kv/types.js';
import type { Reply } from '../../../src/lua/reply.js';
import type * as StateMachine from '../../../src/state-machine/index.js';
import type { Words } from '../../fixtures/call-commands.js';
import { applyEntry, NO_CHECKPOINT, type RecordedEntry } from './recording.js';

export type Build = typeof StateMachine & typeof Execute & typeof BatchTime & typeof Chunks;

const MODULES = ['state-machine/index.js', 'commands/execute.js', 'kv/batch-time.js', 'commands/chunks.js'];
export const START_MS = 1_800_000_000_000;
export const VALUE_BYTES = 1024 * 1024;

export async function loadBuild(folder: string): Promise<Build> {
  const modules = await Promise.all(
    MODULES.map(async (path) => (await import(join(folder, 'dist/src', path))) as object),
  );
  return Object.assign({}, ...modules) as Build;
}

export function callOf([name = '', ...args]: Words): CallRequest {
  return { name: name.toLowerCase(), args: args.map(latin1ToBytes) };
}

export class Recorder {
  readonly build: Build;
  readonly level: number;
  readonly entries: RecordedEntry[] = [];
  /** The time of the next entry. */
  nowMs = START_MS;
  readonly #machine: StateMachine.KvStateMachine;

  constructor(build: Build, level: number) {
    this.build = build;
    this.level = level;
    this.#machine = build.KvStateMachine.open(NO_CHECKPOINT, null);
  }

  /** Records one entry. Returns the replies of its first command. */
  entry(...commands: readonly Command[]): readonly Reply[] {
    const builder = new this.build.BatchBuilder(true);
    for (const command of commands) builder.addCommand(command);
    const payload = this.build.withTime(builder.take(true), (this.nowMs += 7));
    let replies: readonly Reply[] = [];
    const outcome = applyEntry(this.#machine, payload, (position, result) => {
      if (position === 0) replies = result.replies ?? [];
    });
    this.entries.push({ payload, outcome });
    return replies;
  }

  command(list: readonly CallRequest[], options: Partial<Calls> = {}): Command & { readonly calls: Calls } {
    return { operations: [], calls: { list, keyBytes: 1024, valueBytes: VALUE_BYTES, level: this.level, ...options } };
  }

  /** Records an entry with one transaction. */
  multi(...calls: readonly Words[]): readonly Reply[] {
    return this.entry(this.command(calls.map(callOf)));
  }

  /** Runs a script as the leader does, and records its effects. */
  script(source: string, ...args: Words): void {
    const script = { sha: createHash('sha1').update(source).digest('hex'), caller: DEFAULT_CALLER };
    const { tx } = this.#stage([{ ...callOf(['EVAL', source, '0', ...args]), script }]);
    if (tx.done.length > 0) this.entry(this.command(tx.done, { isEffects: true }));
  }

  /**
   * Finds the largest size below `tooLarge` for which the budget admits a transaction. Records the next size, and then
   * that one, each followed by `after` in its entry.
   */
  aroundBudget(transaction: (size: number) => readonly Words[], tooLarge: number, ...after: readonly Words[]): void {
    const fits = (size: number): boolean => this.#stage(transaction(size).map(callOf)).tx.budget.exceeded === null;
    assert(fits(0) && !fits(tooLarge), 'the bound of the budget lies between the sizes');
    let [under, over] = [0, tooLarge];
    while (over - under > 1) {
      const middle = Math.floor((under + over) / 2);
      if (fits(middle)) under = middle;
      else over = middle;
    }
    const following = after.map((words) => this.command([callOf(words)]));
    for (const size of [over, under]) this.entry(this.command(transaction(size).map(callOf)), ...following);
  }

  /** Records a call, and returns its reply. */
  reply(call: CallRequest): Reply {
    return this.entry(this.command([call]))[0] ?? null;
  }

  #stage(list: readonly CallRequest[]): Execute.StagedCalls {
    const state = this.#machine.projectionBase as KvState;
    return this.build.stageCalls(state, this.command(list).calls, { wantsReplies: false });
  }
}
