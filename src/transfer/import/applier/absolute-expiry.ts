import { Buffer } from 'node:buffer';
import { stringOf, wordOf } from '../../../commands/arguments.js';

/** The arguments of a command, without its name. */
type Words = readonly Uint8Array[];

/** The number of arguments before the options, for the commands that take EX, PX, EXAT and PXAT. MSETEX states its own. */
const OPTIONS_AT: ReadonlyMap<string, number> = new Map([
  ['set', 2], // SET key value [options]
  ['getex', 1], // GETEX key [options]
  ['hsetex', 1], // HSETEX key [options] FIELDS …
  ['hgetex', 1], // HGETEX key [options] FIELDS …
]);
/** The time follows the key in `EXPIRE key time`, `HEXPIRE key time …`, `SETEX key time value` and `RESTORE key time payload`. */
const TIME_AT = 1;
/** `RESTORE key time payload [options]` */
const RESTORE_OPTIONS_AT = 3;
const [PXAT, ABSTTL] = [Buffer.from('PXAT'), Buffer.from('ABSTTL')];

/**
 * Rewrites a replicated command so that its expiry, if any, is absolute: `SET k v EX 60` becomes `SET k v PXAT <ms>`.
 * Redis 6 replicates times to live, which must count from `arrivalMs` however long the command has waited in the importer.
 * `storedTime` maps each absolute time to the one that is written. Only the finish of an import of 0.5 needs that,
 * because that release stored postponed expiries.
 */
export function withAbsoluteExpiry(
  name: string,
  args: Words,
  arrivalMs: number,
  storedTime = (atMs: number): number => atMs,
): readonly [string, Words] {
  /**
   * The argument at `at` as milliseconds since 1970. `form` is a command or option such as `pexpire` or `exat`:
   * a leading `p` means milliseconds instead of seconds, and a trailing `at` an absolute time.
   */
  const timeAt = (at: number, form: string): Uint8Array => {
    const atMs = Number(stringOf(args[at])) * (form.startsWith('p') ? 1 : 1000) + (form.endsWith('at') ? 0 : arrivalMs);
    return Buffer.from(String(Math.min(storedTime(Math.max(1, atMs)), Number.MAX_SAFE_INTEGER)));
  };
  // The master replicates only an EXPIRE whose condition held, so the condition after the time is dropped.
  if (/^p?expire(?:at)?$/.test(name)) return ['pexpireat', [...args.slice(0, TIME_AT), timeAt(TIME_AT, name)]];
  if (/^hp?expire(?:at)?$/.test(name)) {
    return ['hpexpireat', args.with(TIME_AT, timeAt(TIME_AT, name.slice('h'.length)))];
  }
  if (name === 'setex' || name === 'psetex') {
    return ['set', [...args.toSpliced(TIME_AT, 1), PXAT, timeAt(TIME_AT, name)]];
  }
  // RESTORE with the time 0 sets no expiry.
  if (name === 'restore' && stringOf(args[TIME_AT]) !== '0') {
    const isAbsolute = args.slice(RESTORE_OPTIONS_AT).some((word) => wordOf(word) === 'absttl');
    const rewritten = args.with(TIME_AT, timeAt(TIME_AT, isAbsolute ? 'pxat' : 'px'));
    return [name, isAbsolute ? rewritten : [...rewritten, ABSTTL]];
  }
  // MSETEX count key value [key value …] [options]
  const optionsAt = name === 'msetex' ? 1 + 2 * Number(stringOf(args[0])) : (OPTIONS_AT.get(name) ?? Infinity);
  for (let at = optionsAt; at < args.length - 1; at++) {
    const option = wordOf(args[at]);
    // Field names follow FIELDS, and a value follows IFEQ and its relatives. Either might spell an option.
    if (option === 'fields') break;
    if (option.startsWith('if')) at++;
    else if (/^[ep]x(?:at)?$/.test(option)) return [name, args.toSpliced(at, 2, PXAT, timeAt(at + 1, option))];
  }
  return [name, args];
}
