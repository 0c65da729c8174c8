import type { Revision } from '../../../../base/brand.js';
import { isKvorumError } from '../../../../base/errors/error.js';
import { budgetRefusal } from '../../../../commands/budget.js';
import type { Command, CommandResult, Guard } from '../../../../kv/types.js';
import { checkTotal, TransferCount } from '../../checks/mixed/bank.js';
import { pick } from '../../plan/random.js';
import { shuffled } from '../../plan/nemesis/stage.js';
import { callsOf } from '../transactions/requests.js';
import { putOf, TAGS, type ClientParts, type MixedClient } from './client.js';
import type { Done, ReadLevel } from './messages.js';

/** The hash tags of two banks, which the first split puts into different partitions. */
const BANKS = TAGS.filter((_, at) => at % 4 === 0);
const ACCOUNTS = ['a', 'b', 'c'];

const SCRIPT = `
redis.call('DECRBY', KEYS[1], ARGV[1])
redis.call('INCRBY', KEYS[2], ARGV[1])
return redis.call('INCR', KEYS[3])`;
/** An offset that Redis accepts, and that lies beyond every value limit. */
const OVERSIZED_OFFSET = String(2 ** 28);
const OVERSIZED_SCRIPT = `${SCRIPT.replace('return ', '')}
return redis.call('SETRANGE', KEYS[1], ${OVERSIZED_OFFSET}, 'x')`;

interface Transfer {
  readonly from: string;
  readonly to: string;
  readonly counter: string;
  readonly amount: number;
  /** True if a MULTI or script ends with a call that meets the value limit, which must undo the transfer. */
  readonly isOversized: boolean;
}

/** Transfers amounts between accounts by guarded transaction, MULTI or script. Every read must show a total of 0. */
export class BankClient implements MixedClient {
  readonly #parts: ClientParts;
  readonly #counts = new Map(BANKS.map((bank) => [bank, new TransferCount()]));

  constructor(parts: ClientParts) {
    this.#parts = parts;
  }

  async round(): Promise<void> {
    const { cluster, connection, prng } = this.#parts;
    const [bank, count] = pick(prng, [...this.#counts]);
    const known = await this.#audit(bank, count, pick(prng, ['local', 'strong'] as const));
    const [from = '', to = ''] = shuffled(prng, accountsOf(bank));
    const amount = prng.between(1, 99);
    const transfer = { from, to, counter: this.#counterOf(bank), amount, isOversized: amount % 4 === 0 };
    const command = pick(prng, [guarded, guarded, multi, script])(transfer, known);
    const changes = (result: CommandResult): readonly string[] =>
      result.held === false || isOverLimit(result) ? [] : [from, to, transfer.counter];
    count.sent();
    try {
      const { history, result } = await connection.write(command, { changes });
      if (isOverLimit(result)) cluster.statistics.mixed.transfersOverLimit++;
      if (result.held === false || isOverLimit(result)) return count.refused();
      count.acknowledged(history);
      cluster.statistics.mixed.transfers++;
    } catch (error) {
      if (isKvorumError(error) && error.code !== 'outcome_unknown') count.refused();
      throw error;
    }
  }

  async finish(): Promise<void> {
    for (const [bank, count] of this.#counts)
      await this.#parts.connection.retryUntilDone(() => this.#audit(bank, count, 'strong'));
  }

  #counterOf(bank: string): string {
    return `${bank}count:${this.#parts.connection.name}`;
  }

  async #audit(bank: string, count: TransferCount, level: ReadLevel): Promise<Done> {
    const { cluster, connection } = this.#parts;
    const counter = this.#counterOf(bank);
    const done = await connection.read(level, [...accountsOf(bank), counter]);
    checkTotal(new Map(accountsOf(bank).map((key) => [key, numberOf(done, key)])));
    // A replica may still serve a dropped keyspace, whose writes the session has forgotten.
    if (!cluster.isDropped(done.history)) count.check(done.history, counter, numberOf(done, counter));
    return done;
  }
}

function isOverLimit({ replies = [] }: CommandResult): boolean {
  return budgetRefusal(replies) !== null;
}

function accountsOf(bank: string): readonly string[] {
  return ACCOUNTS.map((name) => `${bank}account:${name}`);
}

function numberOf({ items }: Done, key: string): number {
  return Number(items.get(key)?.value ?? 0);
}

/** A transfer as `POST /txn` sends it. An ignored guard would lose another transfer and change the total. */
function guarded({ amount, counter, from, to }: Transfer, known: Done): Command {
  const guards = [from, to].map((key): Guard => {
    const revision = known.items.get(key)?.revision as Revision | undefined;
    return { key, condition: revision === undefined ? { kind: 'absent' } : { kind: 'revision', revision } };
  });
  const operations = [
    putOf(from, String(numberOf(known, from) - amount)),
    putOf(to, String(numberOf(known, to) + amount)),
    { op: 'increment', key: counter, delta: 1n } as const,
  ];
  return { operations, guards, otherwise: [] };
}

function multi({ amount, counter, from, isOversized, to }: Transfer): Command {
  const calls = [
    ['decrby', from, String(amount)],
    ['incrby', to, String(amount)],
    ['incr', counter],
    ...(isOversized ? [['setrange', from, OVERSIZED_OFFSET, 'x']] : []),
  ];
  return { operations: [], calls: callsOf(calls, false) };
}

function script({ amount, counter, from, isOversized, to }: Transfer): Command {
  const source = isOversized ? OVERSIZED_SCRIPT : SCRIPT;
  return { operations: [], calls: callsOf([['eval', source, '3', from, to, counter, String(amount)]], false) };
}
