import type { Dot } from '../../../../base/dot.js';
import type { KvorumError } from '../../../../base/errors/error.js';
import { createPrng, type Prng } from '../../../../base/prng.js';
import { keysOfCommand } from '../../../../commands/command-keys.js';
import type { Command, CommandResult, KeyVersion, KvReader } from '../../../../kv/types.js';
import type { Keyspace } from '../../../../replica/router.js';
import type { Asked } from '../../checks/leaderless/guarantees.js';
import type { MergeResponseChecks } from '../../checks/merging/responses.js';
import type { ClientPlan, MergingMix } from '../../plan/plan.js';
import { chance, pick } from '../../plan/random.js';
import { exponential } from '../../world/chance.js';
import type { SimProcess, World } from '../../world/types.js';
import { guarded, type NoAnswer } from '../client-network.js';
import { ClientSession, type LeaderlessContext } from '../leaderless/client.js';
import { drawLevel } from '../leaderless/intent.js';
import { MergingRequests } from './requests.js';

const READ_CHANCE = 0.2;

export interface MergingContext extends Pick<LeaderlessContext, 'replicas' | 'stats' | 'wire'> {
  readonly world: World;
  readonly mix: MergingMix;
  readonly checks: MergeResponseChecks;
}

type Answer =
  | { readonly type: 'ok'; readonly version: KeyVersion | null }
  | { readonly type: 'error'; readonly error: KvorumError }
  | NoAnswer;

interface Attempt {
  readonly process: SimProcess;
  readonly keyspace: Keyspace;
  readonly asked: Asked;
  readonly reply: (answer: Answer) => void;
}

/** A closed-loop client of a merging keyspace. It repeats no request, because an increment is not idempotent. */
export class MergingClient {
  readonly #plan: ClientPlan;
  readonly #context: MergingContext;
  readonly #prng: Prng;
  readonly #requests: MergingRequests;
  #session = new ClientSession();
  #last: SimProcess | null = null;
  #left: number;
  #isBusy = false;

  constructor(plan: ClientPlan, context: MergingContext) {
    this.#plan = plan;
    this.#context = context;
    this.#prng = createPrng(plan.seed);
    this.#requests = new MergingRequests(this.#prng, context.mix, () => pick(this.#prng, context.replicas()).wallMs);
    this.#left = plan.operations;
  }

  get ended(): boolean {
    return !this.#isBusy && this.#left === 0;
  }

  start(): void {
    this.#context.world.time.after(this.#plan.thinkMeanMs * exponential(this.#prng), () => this.#send());
  }

  drain(): void {
    this.#left = 0;
  }

  /** Starts a new session, since the current one or the response in flight may name the lost write. */
  onLost(): void {
    this.#session = new ClientSession();
  }

  #send(): void {
    if (this.#left === 0) return;
    this.#left--;
    this.#isBusy = true;
    const [plan, prng, session] = [this.#plan, this.#prng, this.#session];
    const { wire, world } = this.#context;
    const process = (chance(prng, plan.loyalty) ? this.#last : null) ?? pick(prng, this.#context.replicas());
    const command = chance(prng, READ_CHANCE) ? null : this.#commandFor(process);
    const asked = {
      key: pick(prng, command === null ? this.#requests.keys : [...keysOfCommand(command)]),
      level: drawLevel(prng, command === null ? plan.leaderless?.reads : plan.leaderless?.writes),
      seen: plan.session ? session.seen : null,
    };
    const enter = (reply: Attempt['reply']): boolean =>
      process.request((keyspace) => {
        if (command === null) this.#read({ process, keyspace, asked, reply });
        else this.#write({ process, keyspace, asked, reply }, command);
      });
    const end = (answer: Answer): void => {
      stop();
      cancel();
      this.#last = answer.type === 'ok' ? process : null;
      this.#onAnswer(session, answer);
    };
    const stop = wire.clientNetwork.send<Answer>(process, enter, end);
    const cancel = world.time.after(plan.timeoutMs, () => end({ type: 'lost' }));
  }

  #commandFor({ leaderless }: SimProcess): Command {
    return leaderless?.merges === true ? this.#requests.command() : this.#requests.plain();
  }

  #onAnswer(session: ClientSession, answer: Answer): void {
    const { stats } = this.#context;
    const error = answer.type === 'error' ? answer.error : null;
    if (answer.type === 'ok') {
      stats.ok++;
      if (answer.version !== null) session.merge(answer.version.dots, answer.version.counter);
    } else stats[answer.type === 'lost' || error?.spec.retry === 'outcome-unknown' ? 'unknown' : 'failed']++;
    if (error?.code === 'causal_history_lost') this.onLost();
    this.#isBusy = false;
    this.start();
  }

  #read(attempt: Attempt): void {
    const { asked, keyspace, process, reply } = attempt;
    const { key, level, seen } = asked;
    const check = this.#context.checks.beforeRead(process, asked);
    const onReadable = (_token: number, reader: KvReader): void => {
      const version = reader.version?.(key) ?? null;
      guarded(this.#context.world, () => check(version));
      reply({ type: 'ok', version });
    };
    const onError = (_token: number, error: KvorumError): void => this.#onError(attempt, null, error);
    keyspace.read(level, { onReadable, onError }, 0, { keys: [key], ...(seen !== null && { seen }) });
  }

  #write(attempt: Attempt, command: Command): void {
    const { asked, keyspace, process, reply } = attempt;
    const { level, seen } = asked;
    const check = this.#context.checks.beforeWrite(process, asked, command, keyspace.defaultConsistency === 'quorum');
    const done = (counter: number, dot?: Dot, replies?: CommandResult['replies']): void => {
      guarded(this.#context.world, () => check(dot, replies));
      reply({ type: 'ok', version: dot === undefined ? null : { dots: [dot], counter } });
    };
    keyspace.submit(
      command,
      {
        onPut: (_token, _created, revision, dot) => done(revision, dot),
        onResult: (_token, { dot, replies, revision }) => done(revision, dot, replies),
        onError: (_token, error) => this.#onError(attempt, command, error),
      },
      0,
      { level, ...(seen !== null && { seen }) },
    );
  }

  #onError({ asked, process, reply }: Attempt, command: Command | null, error: KvorumError): void {
    guarded(this.#context.world, () => this.#context.checks.onError(process, asked, command, error));
    reply({ type: 'error', error });
  }
}
