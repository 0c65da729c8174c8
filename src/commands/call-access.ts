/** A call of a command as ACL rules see it: its keys with the permissions that each needs, and its channels. */
import { CATALOG, CONTAINERS } from '../access/command-catalog.js';
import { READS_ALL_KEYS, type AccessRequest, type ChannelUse, type RangeUse } from '../access/rights.js';
import { READ, WRITE } from '../access/selectors.js';
import { stringOf, wordOf } from './arguments.js';
import { derivesKeys, type ArgumentList, type Description, type KeySpec } from './facts.js';
import { accessOf, type KeyAccess } from './syntax.js';
import { keysOf } from './table.js';

/** The words of a call, of which word 0 is the command's name. A request of the Redis port has this form. */
export interface Words {
  readonly count: number;
  byteString(at: number): string;
  argumentsAfter(first: 0): ArgumentList;
  readonly onProgress?: (() => void) | undefined;
}

export function wordsOf(args: ArgumentList, onProgress?: () => void): Words {
  return {
    count: args.length + 1,
    byteString: (at) => stringOf(args.at(at - 1)),
    argumentsAfter: () => args,
    onProgress,
  };
}

export type Called = Pick<Description, 'arguments' | 'flags' | 'keyAccess' | 'keys' | 'movableKeys' | 'name'>;

const CHANNEL_USES: ReadonlyMap<string, ChannelUse['kind']> = new Map([
  ['publish', 'publish'],
  ['spublish', 'publish'],
  ['subscribe', 'subscribe'],
  ['ssubscribe', 'subscribe'],
  ['psubscribe', 'psubscribe'],
]);

/** As in Redis, a key needs READ if the command returns or copies its data, and WRITE if the command changes the key. */
function needOf(access: KeyAccess): number {
  return (access.includes('access') ? READ : 0) | (/insert|update|delete/.test(access) ? WRITE : 0);
}

/** The facts about a command that each of its calls needs. */
interface Shape extends KeySpec {
  readonly needs: readonly number[];
  readonly channels: ChannelUse['kind'] | undefined;
  readonly mayDeriveKeys: boolean;
  readonly isContainer: boolean;
}

const shapes = new WeakMap<Called, Shape>();

function shapeOf(called: Called): Shape {
  let shape = shapes.get(called);
  if (shape === undefined) {
    const { arguments: declared = [], flags, keys, movableKeys, name } = called;
    shape = {
      // The key positions of sharded pub/sub commands are channels.
      ...(!flags.includes('pubsub') && { ...(keys && { keys }), ...(movableKeys && { movableKeys }) }),
      needs: accessOf(declared).map(needOf),
      channels: CHANNEL_USES.get(name),
      isContainer: CONTAINERS.has(name),
      mayDeriveKeys: flags.includes('movablekeys') && declared.some(({ type }) => type === 'pattern'),
    };
    shapes.set(called, shape);
  }
  return shape;
}

/** The name of a command with its subcommand, if Redis has that. */
export function fullName(command: string, args: ArgumentList): string {
  const name = `${command}|${wordOf(args.at(0))}`;
  return CATALOG.has(name) ? name : command;
}

export class CallAccess implements AccessRequest {
  readonly name: string;
  readonly #called: Called;
  readonly #shape: Shape;
  readonly #words: Words;
  #keys: readonly string[] | undefined;

  /** `called` is the command, or the subcommand that the words name. */
  constructor(called: Called, words: Words) {
    this.#called = called;
    this.#shape = shapeOf(called);
    this.#words = words;
    // Rules also know the subcommands that have no description here, such as MODULE LIST.
    this.name = this.#shape.isContainer ? fullName(called.name, words.argumentsAfter(0)) : called.name;
  }

  get onProgress(): (() => void) | undefined {
    return this.#words.onProgress;
  }

  get firstArgument(): string | undefined {
    return this.#words.count > 1 ? this.#words.byteString(1) : undefined;
  }

  /** False for a command that takes no keys, unlike a script that is given none. */
  get takesKeys(): boolean {
    return (this.#shape.keys?.[0] ?? 0) !== 0 || this.#shape.movableKeys !== undefined;
  }

  get keys(): readonly string[] {
    return (this.#keys ??= this.#findKeys());
  }

  #findKeys(): readonly string[] {
    const { keys, movableKeys } = this.#shape;
    const words = this.#words;
    // Most commands have one key, which is read without a view of the arguments.
    if (movableKeys === undefined && keys?.[0] === 1 && keys[1] === 1 && words.count > 1) return [words.byteString(1)];
    return keysOf(this.#shape, words.argumentsAfter(0), words.onProgress);
  }

  get needs(): readonly number[] {
    const access = this.#called.keyAccess?.(this.#words.argumentsAfter(0));
    return access === undefined ? this.#shape.needs : [needOf(access)];
  }

  /** A call that derives keys from patterns, as SORT does, may read any key. */
  get range(): RangeUse | undefined {
    return this.#shape.mayDeriveKeys && derivesKeys(this.#called, this.#words.argumentsAfter(0))
      ? READS_ALL_KEYS
      : undefined;
  }

  get channels(): ChannelUse | undefined {
    const { channels: kind } = this.#shape;
    if (kind === undefined) return undefined;
    const length = Math.min(this.#words.count - 1, kind === 'publish' ? 1 : Infinity);
    return { kind, names: Array.from({ length }, (_, at) => this.#words.byteString(at + 1)) };
  }
}
