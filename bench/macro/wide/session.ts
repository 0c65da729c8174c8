import { Redis } from 'ioredis';
import { CALLS } from '../../../src/commands/index.js';
import type { SystemSpec } from '../peers/systems.js';
import type { Operation } from './command-rows.js';
import { Connection } from './connection.js';
import { commandsToLoad, countCommandOf, fixturesIn, sizeOf } from './fixtures.js';
import type { Inputs, Words } from './inputs.js';
import { repeat, type Load } from './measure.js';

const CONNECTIONS = 8;
const LOADING_PIPELINE = 1000;

export function fixturesOf({ call, needs = '', refill = '' }: Operation): string[] {
  return fixturesIn(`${call} ${needs} ${refill}`);
}

export function writes(template: string): boolean {
  return template.split('; ').some((command) => CALLS.get(command.split(' ')[0]?.toLowerCase() ?? '')?.writes);
}

/** The connections to one Redis port of one system, and the rows as loads on them. */
export class Session {
  readonly #spec: SystemSpec;
  readonly #port: number;
  readonly #inputs: Inputs;
  readonly #lanes: readonly Connection[];
  /** For all that is not timed. */
  readonly #control: Connection;

  constructor(spec: SystemSpec, port: number, inputs: Inputs) {
    this.#spec = spec;
    this.#port = port;
    this.#inputs = inputs;
    this.#lanes = Array.from({ length: CONNECTIONS }, () => new Connection(port));
    this.#control = new Connection(port);
  }

  async select(keyspace: string): Promise<void> {
    for (const connection of [this.#control, ...this.#lanes]) await connection.send([['SELECT', keyspace]]);
  }

  async loadFixtures(names: Iterable<string>): Promise<void> {
    for (const name of names) await this.#write([...commandsToLoad(name, this.#inputs)]);
  }

  async loadOf(row: Operation): Promise<Load> {
    const inputs = this.#inputs;
    const call = this.#spec.protocol === 'redis' ? (row.inValkey ?? row.call) : row.call;
    if (call.includes('<payload>')) inputs.payload = await this.#dump(row.needs ?? '');
    const confirmation = writes(call) ? this.#confirmation() : [];
    const before = row.refill ?? row.reset;
    const run = async (depth: number, ms: number): Promise<number> => {
      const lanes = row.isOrdered === true ? 1 : Math.min(depth, CONNECTIONS);
      const length = Math.floor(depth / lanes);
      const pipeline = (): Words[] => [...Array.from({ length }, () => inputs.fill(call)).flat(), ...confirmation];
      return length * (await repeat(lanes, ms, (lane) => (this.#lanes[lane] as Connection).send(pipeline())));
    };
    const prepare = async (template: string): Promise<void> => {
      const length = row.isFlush === true ? inputs.size : 1;
      await this.#write(Array.from({ length }, (_, index) => inputs.fill(template, index)).flat());
      // Followers learn of a commit from the next entry. Without one, they would apply the refill during the timed operation.
      await this.#write([['DEL', 'absent']]);
    };
    return {
      run,
      isSingle: row.refill !== undefined,
      probe: () => this.#control.send([['PING']]),
      ...(before !== undefined && { prepare: () => prepare(before) }),
    };
  }

  /** Cleans up after a row, and throws if the row has changed the size of a fixture. */
  async finish(row: Operation): Promise<void> {
    if (row.cleanUp !== undefined) await this.#write(this.#inputs.fill(row.cleanUp));
    // Otherwise the next row that stores a result would begin by freeing this one.
    if (row.call.split(' ').includes('out')) await this.#write([['DEL', 'out']]);
    for (const name of fixturesOf(row)) {
      const count = countCommandOf(name);
      if (count === undefined) continue;
      const [found, size] = [Number(await this.#control.send([count.split(' ')])), sizeOf(name, this.#inputs)];
      if (found !== size) throw new Error(`${count} is ${found} instead of ${size}`);
    }
  }

  close(): void {
    for (const connection of [this.#control, ...this.#lanes]) connection.close();
  }

  /** That of a lone client, because few operations of a slow row are in flight. */
  #confirmation(): Words[] {
    return this.#spec.confirmation === undefined ? [] : [this.#spec.confirmation(1).split(' ')];
  }

  async #write(commands: readonly Words[]): Promise<void> {
    for (let from = 0; from < commands.length; from += LOADING_PIPELINE)
      await this.#control.send([...commands.slice(from, from + LOADING_PIPELINE), ...this.#confirmation()]);
  }

  async #dump(key: string): Promise<string> {
    const redis = new Redis(this.#port, '127.0.0.1');
    try {
      return (await redis.dumpBuffer(key)).toString('latin1');
    } finally {
      redis.disconnect();
    }
  }
}
