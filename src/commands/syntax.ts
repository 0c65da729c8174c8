/**
 * The grammar in which commands declare their arguments. COMMAND DOCS returns it, and the arity and key positions of a
 * data command are derived from it (definition.ts).
 */
export interface Argument {
  readonly name: string;
  readonly type: 'key' | 'string' | 'integer' | 'double' | 'pattern' | 'unix-time' | 'pure-token' | 'oneof' | 'block';
  /** The keyword that precedes the argument, for example `EX`. */
  readonly token?: string;
  readonly flags?: readonly ('optional' | 'multiple' | 'multiple_token')[];
  /** The version of Redis or Valkey that added the argument, if it is later than 7.0. */
  readonly since?: string;
  /** The choices of a `oneof`, or the parts of a `block`. */
  readonly arguments?: readonly Argument[];
  /** The access flags of a key argument; absent on other arguments. */
  readonly access?: KeyAccess;
  /** True if the argument is stored as a value, so that `limits.valueBytes` bounds it. */
  readonly isValue?: boolean;
  /** True if the argument is the number of the keys that follow it. */
  readonly countsKeys?: boolean;
}

/**
 * The flags of a Redis key specification, as COMMAND GETKEYSANDFLAGS returns them: read-only (RO), read-write (RW),
 * overwrite (OW) or remove (RM), followed by the effect on the key's data.
 */
export type KeyAccess =
  | 'RO'
  | 'RO access'
  | 'RW access'
  | 'RW access delete'
  | 'RW access insert'
  | 'RW access update'
  | 'RW delete'
  | 'RW insert'
  | 'RW update'
  | 'RW update delete'
  | 'OW insert'
  | 'OW update'
  | 'RM delete';

/** An argument that the command stores. */
export const VALUE: Argument = { name: 'value', type: 'string', isValue: true };

/** An argument that the command stores under another name than `value`, such as a member or a field. */
export function stored(name: string): Argument {
  return { ...VALUE, name };
}

/** The argument `numkeys`. The repeated key argument follows it. */
export const NUMKEYS: Argument = { name: 'numkeys', type: 'integer', countsKeys: true };

export function key(access: KeyAccess, name = 'key'): Argument {
  return { name, type: 'key', access };
}

function scalar(type: Argument['type']): (name: string, token?: string) => Argument {
  return (name, token) => (token === undefined ? { name, type } : { name, type, token });
}

export const string = scalar('string');
export const integer = scalar('integer');
export const double = scalar('double');
export const pattern = scalar('pattern');
export const unixTime = scalar('unix-time');

/** A keyword without a value, for example `NX`. */
export function word(token: string): Argument {
  return { name: token.toLowerCase(), type: 'pure-token', token };
}

export function oneOf(name: string, choices: readonly Argument[], token?: string): Argument {
  return { ...scalar('oneof')(name, token), arguments: choices };
}

export function block(name: string, parts: readonly Argument[], token?: string): Argument {
  return { ...scalar('block')(name, token), arguments: parts };
}

export function optional(argument: Argument): Argument {
  return { ...argument, flags: ['optional'] };
}

/** Declares an argument that occurs one or more times. */
export function multiple(argument: Argument): Argument {
  return { ...argument, flags: ['multiple'] };
}

/** Declares an argument that occurs zero or more times. */
export function anyNumber(argument: Argument): Argument {
  return { ...argument, flags: ['optional', 'multiple'] };
}

/** Declares an argument that occurs zero or more times, each time preceded by its token. */
export function anyNumberWithToken(argument: Argument): Argument {
  return { ...argument, flags: ['optional', 'multiple', 'multiple_token'] };
}

/** The first position, the last one (-1: the final argument) and the step between them. The command name is 0. */
export type Positions = readonly [first: number, last: number, step: number];

export const NO_POSITIONS: Positions = [0, 0, 0];

/** The words of the shortest valid call, without the command name. */
export function requiredWords(list: readonly Argument[]): readonly Argument[] {
  return list.flatMap((argument) => {
    if (argument.flags?.includes('optional') === true) return [];
    const words = argument.type === 'block' ? requiredWords(argument.arguments ?? []) : [argument];
    return argument.token === undefined || argument.type === 'pure-token' ? words : [word(argument.token), ...words];
  });
}

function isVariadic(list: readonly Argument[]): boolean {
  return list.some((argument) => argument.flags !== undefined || isVariadic(argument.arguments ?? []));
}

/** The arity as Redis counts it: the name is included, and a negative number is a minimum. */
export function arityOf(list: readonly Argument[]): number {
  const count = 1 + requiredWords(list).length;
  return isVariadic(list) ? -count : count;
}

function isRepeated({ flags }: Argument): boolean {
  return flags?.includes('multiple') === true;
}

/** The positions of the required arguments that satisfy `matches`. */
export function positionsOf(list: readonly Argument[], matches: (argument: Argument) => boolean): Positions {
  const words = requiredWords(list);
  const found = words.flatMap((argument, at) => (matches(argument) ? [at + 1] : []));
  const [first] = found;
  if (first === undefined) return NO_POSITIONS;
  const repeated = requiredWords(list.filter(isRepeated));
  if (!repeated.some(matches)) return [first, found.at(-1) ?? first, 1];
  const trailing = requiredWords(list.slice(list.findLastIndex(isRepeated) + 1));
  return [first, -1 - trailing.length, repeated.every(matches) ? 1 : repeated.length];
}

/** The positions of the stored arguments. If options may shift them, all arguments from the first one on count. */
export function valuePositionsOf(list: readonly Argument[]): Positions {
  const isValue = (argument: Argument): boolean => argument.isValue === true;
  const positions = positionsOf(list, isValue);
  const at = list.findIndex((argument) => requiredWords([argument]).some(isValue));
  return at > 0 && isVariadic(list.slice(0, at)) ? [positions[0], -1, 1] : positions;
}

/** The access flags of the key arguments, in the order of their declaration. */
export function accessOf(list: readonly Argument[]): readonly KeyAccess[] {
  return list.flatMap((argument) => argument.access ?? accessOf(argument.arguments ?? []));
}
