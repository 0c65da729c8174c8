import type { Author } from '../../../base/author.js';
import { KvorumError } from '../../../base/errors/error.js';
import { BudgetExceeded, heapReason, limitsOf, type BudgetLimits } from '../../../commands/budget.js';
import { withCurrentCode } from '../../../commands/function-calls.js';
import { NO_LIBRARIES, type Libraries } from '../../../commands/libraries.js';
import { isLight } from '../../../commands/light.js';
import { isNeededByUndo } from '../../../commands/named-writes.js';
import { sizeOfReply } from '../../../commands/reply-limit.js';
import type { Reply } from '../../../commands/types.js';
import { AuthorRuns } from '../../../kv/batch-authors.js';
import type { ByteWriter } from '../../../kv/byte-writer.js';
import type { DecodedCommand } from '../../../kv/command-decoder.js';
import { writeCommand } from '../../../kv/command-encoder.js';
import { BATCH } from '../../../kv/command-fields.js';
import type { Calls, Command, Guard, ScriptMessage } from '../../../kv/types.js';
import { scriptsFailure } from '../../../lua/index.js';
import type { StagedRequest } from './disk-admission.js';
import { Effects, effectsCommand, emptyCommand } from './effects.js';
import type { FullKeyspace } from '../../../commands/script-bound.js';
import type { KeyspaceAccount } from '../../accounts/account.js';
import type { Projection } from './projection.js';
import type { Answer } from './receipt.js';
import { isScriptRequest, needsLeader, type RequestCommand } from './request.js';
import { isDamage } from '../../damage-errors.js';
import type { ScriptContext } from '../../../commands/execute.js';

/** The time limit of a hurried command. */
const HURRIED_MS = 100;

/** Decides whether the disks have room for a staged request with these replies. Returns its error, or null. */
export type AdmitStaged = (
  request: Pick<StagedRequest, 'hasScripts' | 'tx'>,
  replies: readonly Reply[],
) => KvorumError | null;

export interface SliceOptions {
  readonly limits: BudgetLimits;
  /** Absent while the disks have ample room. */
  readonly admit?: AdmitStaged | undefined;
  readonly allowsChangeSets: boolean;
  readonly libraries?: (() => Libraries) | undefined;
  readonly context?: ScriptContext;
  /** True if messages go into the entry. Otherwise they go into the receipt, and the proposer publishes them. */
  readonly logsMessages?: boolean;
}

/** Consecutive commands of a request, executed on the topmost layer of a projection. They become one entry. */
export class Slice {
  /** The replies of each command; null for a command that is answered by applying it. */
  readonly answers: (Answer | null)[] = [];
  /** The messages for the entry, in the order of the commands. */
  readonly messages: ScriptMessage[] = [];
  /** False if the last command is unpredictable, so that nothing may run until its entry is applied. */
  isPredicted = true;
  /** True if calls that may be heavy are refused instead of run, because the request has waited too long. */
  sheds = false;
  /** True if the next command gets only HURRIED_MS, and is refused like a shed one if it needs more. */
  isHurried = false;
  /** True once a command has used up the whole time limit. */
  hasRunaway = false;
  /** True if calls that meet a damaged block are refused. Otherwise `add` throws `checkpoint_corrupt`. */
  refusesDamage = true;
  /** The account that judges the scripts of a full keyspace. */
  account: Pick<KeyspaceAccount, 'admitsNote' | 'scriptRefusal'> | undefined;
  readonly #projection: Projection;
  readonly #writer: ByteWriter;
  readonly #limits: BudgetLimits;
  readonly #admit: AdmitStaged | undefined;
  readonly #effects: Effects;
  readonly #libraries: () => Libraries;
  readonly #context: ScriptContext | undefined;
  readonly #logsMessages: boolean;
  readonly #authors = new AuthorRuns();
  #author: Author | undefined;

  /** The commands of the entry are encoded into `writer`, which is complete after `end`. */
  constructor(
    projection: Projection,
    writer: ByteWriter,
    { admit, allowsChangeSets, context, libraries, limits, logsMessages = false }: SliceOptions,
  ) {
    this.#libraries = libraries ?? (() => NO_LIBRARIES);
    this.#admit = admit;
    this.#context = context;
    this.#logsMessages = logsMessages;
    this.#effects = new Effects(writer, allowsChangeSets);
    this.#projection = projection;
    this.#writer = writer;
    this.#limits = limits;
  }

  /** About the size of the entry so far. */
  get bytes(): number {
    return this.#effects.bytes;
  }

  /** Executes a command with calls, or copies any other. Returns false if the entries ahead must be applied first. */
  add(command: RequestCommand, source: Uint8Array): boolean {
    // An undo needs the state between the writes of two authors, which a change set would not keep.
    if (command.author !== this.#author) this.#flush();
    this.#author = command.author;
    const isAdded = this.#add(command, source);
    if (isAdded) this.#authors.add(command.author);
    // A change set is applied at once, so a read in its middle would see the writes behind it.
    if (command.precedesRead) this.#flush();
    return isAdded;
  }

  /** Writes the effects that are pending, and the authors. */
  end(): void {
    this.#flush();
    this.#authors.writeTo(this.#writer);
  }

  #flush(): void {
    this.#effects.flush(this.#projection.usesTime);
  }

  #add({ command, end, start }: RequestCommand, source: Uint8Array): boolean {
    if ('callCount' in command) {
      this.answers.push(this.#refuse(command, command.callCount, new BudgetExceeded(heapReason(this.#limits)).message));
      return true;
    }
    if (needsLeader(command.calls)) return this.#execute(command, command.calls);
    this.#flush();
    this.#writer.head(BATCH.commands, end - start);
    this.#writer.bytes(source, start, end);
    this.isPredicted = this.#projection.addCommand(command);
    this.answers.push(null);
    return true;
  }

  #execute({ guards: given, otherwise }: DecodedCommand, calls: Calls): boolean {
    const projection = this.#projection;
    const areUnwritten = projection.areUnwritten(given);
    if (areUnwritten === null) return false;
    const guards = areUnwritten ? given : given?.slice(0, 1).flatMap(contradictionOf);
    const held = projection.holds(guards);
    if (held === null) return false;
    if (held && projection.admits({ operations: [], calls })) {
      this.answers.push(this.#run(calls));
      return true;
    }
    // No call runs. Applying the rest of the command gives the client its refusal.
    const refused = { ...emptyCommand(calls), ...(guards && { guards }), ...(otherwise && { otherwise }) };
    this.#write(refused);
    this.isPredicted = projection.addCommand({ ...refused, session: null });
    this.answers.push(null);
    return true;
  }

  #run(calls: Calls): Answer {
    const projection = this.#projection;
    if (this.sheds && !isLight(calls)) return this.#fail(calls, shed());
    const hasScripts = calls.list.some(isScriptRequest);
    const failure = hasScripts ? scriptsFailure() : null;
    if (failure !== null) return this.#refuse(calls, calls.list.length, lineOf(failure));
    const complete = hasScripts ? withCurrentCode(calls, this.#libraries) : calls;
    const staged = complete instanceof KvorumError ? complete : this.#stage(complete);
    if (staged instanceof KvorumError) return this.#fail(calls, staged);
    const { replies, tx } = staged;
    const refusal = this.#admit?.({ tx, hasScripts }, replies) ?? null;
    if (refusal !== null) return this.#fail(calls, refusal);
    try {
      // Commands have authors only while the cluster has an archive.
      const keepsCalls = this.#author !== undefined && tx.done.some(isNeededByUndo);
      if (keepsCalls || !this.#effects.defer(tx, calls)) this.#write(effectsCommand(tx.done, calls));
    } catch (error) {
      if (!(error instanceof KvorumError)) throw error;
      return this.#refuse(calls, calls.list.length, lineOf(error));
    }
    projection.commit(tx);
    const { published } = tx;
    projection.hold(
      published.reduce(
        (sum, { channel, payload }) => sum + channel.length + sizeOfReply(payload),
        sizeOfReply(replies, projection.onProgress),
      ),
    );
    if (!this.#logsMessages || published.length === 0) return { replies, published };
    for (const message of published) this.messages.push(message);
    return { replies, published: [] };
  }

  #write(command: Command): void {
    this.#flush();
    writeCommand(this.#writer, command, true, this.#projection.onProgress);
  }

  get #full(): FullKeyspace | undefined {
    const { account } = this;
    const refusal = account?.scriptRefusal ?? null;
    if (account === undefined || refusal === null) return undefined;
    return { refusal: { error: lineOf(refusal) }, admitsNote: () => account.admitsNote() };
  }

  #stage(calls: Calls): ReturnType<Projection['stage']> | KvorumError {
    try {
      const { policy } = this.#limits;
      const hurries = this.isHurried && policy !== undefined && policy.timeMs > HURRIED_MS;
      const staged = this.#projection.stage(
        calls,
        hurries ? limitsOf({ ...policy, timeMs: HURRIED_MS }) : this.#limits,
        this.#full,
        this.#context,
      );
      if (!staged.tx.budget.isOutOfTime) return staged;
      this.hasRunaway ||= !hurries;
      return hurries ? shed() : staged;
    } catch (error) {
      if (this.refusesDamage && isDamage(error)) return error;
      throw error;
    }
  }

  #fail(calls: Calls, refusal: KvorumError): Answer {
    this.#write(emptyCommand(calls));
    return { replies: [], published: [], refusal };
  }

  #refuse(at: Pick<Calls, 'level'>, callCount: number, error: string): Answer {
    const refusal = { error };
    this.#write(emptyCommand(at));
    return { replies: Array.from({ length: callCount }, () => refusal), published: [] };
  }
}

/** Guards that no state meets. Members keep histories of different lengths, so the log must not depend on them. */
function contradictionOf({ key }: Guard): readonly Guard[] {
  return [
    { key, condition: { kind: 'absent' } },
    { key, condition: { kind: 'present' } },
  ];
}

function shed(): KvorumError {
  return new KvorumError('busy', 'The command has waited too long behind heavy ones');
}

function lineOf({ message, spec }: KvorumError): string {
  return `${spec.resp} ${message}`;
}
