import { Buffer } from 'node:buffer';
import { stringOf, wordOf } from '../../../commands/arguments.js';

type Words = readonly Uint8Array[];

/** The position of the first option of the commands that take EX, PX, EXAT and PXAT. */
const OPTIONS_AT: ReadonlyMap<string, number> = new Map([
  ['set', 2],
  ['getex', 1],
  ['hsetex', 1],
  ['hgetex', 1],
]);
const [PXAT, ABSTTL] = [Buffer.from('PXAT'), Buffer.from('ABSTTL')];

/**
 * Rewrites a command so that its expiry, if any, is absolute. Redis 6 replicates times to live, which count from
 * `arrivalMs` however long the command has waited here. Each time passes through `stored`.
 */
export function withAbsoluteExpiry(
  name: string,
  args: Words,
  arrivalMs: number,
  stored = (atMs: number): number => atMs,
): readonly [string, Words] {
  const optionsAt = name === 'msetex' ? 1 + 2 * Number(stringOf(args[0])) : (OPTIONS_AT.get(name) ?? Infinity);
  /** `form` is a command or option such as `pexpire` or `exat`, whose spelling gives the unit and the epoch. */
  const timeAt = (at: number, form: string): Uint8Array => {
    const atMs = Number(stringOf(args[at])) * (form.startsWith('p') ? 1 : 1000) + (form.endsWith('at') ? 0 : arrivalMs);
    return Buffer.from(String(Math.min(stored(Math.max(1, atMs)), Number.MAX_SAFE_INTEGER)));
  };
  // The master replicates only an EXPIRE whose condition held, so the condition is dropped.
  if (/^p?expire(?:at)?$/.test(name)) return ['pexpireat', [...args.slice(0, 1), timeAt(1, name)]];
  if (/^hp?expire(?:at)?$/.test(name)) return ['hpexpireat', args.with(1, timeAt(1, name.slice(1)))];
  if (name === 'setex' || name === 'psetex') return ['set', [...args.toSpliced(1, 1), PXAT, timeAt(1, name)]];
  if (name === 'restore' && stringOf(args[1]) !== '0') {
    const isAbsolute = args.slice(3).some((word) => wordOf(word) === 'absttl');
    return [name, isAbsolute ? args.with(1, timeAt(1, 'pxat')) : [...args.with(1, timeAt(1, 'px')), ABSTTL]];
  }
  for (let at = optionsAt; at < args.length - 1; at++) {
    const option = wordOf(args[at]);
    if (option === 'fields') break;
    if (option.startsWith('if')) at++;
    else if (/^[ep]x(?:at)?$/.test(option)) return [name, args.toSpliced(at, 2, PXAT, timeAt(at + 1, option))];
  }
  return [name, args];
}
