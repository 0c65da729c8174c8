/** Parsers of the options that take a duration or a time. */
import { InvalidArgumentError, Option } from 'commander';
import { systemClock } from '../base/clock.js';
import { localText, utcText } from '../base/time-text.js';

const UNITS_MS: Readonly<Record<string, number>> = { s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 };

/** Parses a duration such as `90d` into milliseconds. */
export function duration(text: string): number {
  const [, count = '', unit = ''] = /^(\d{1,6})([smhd])$/.exec(text) ?? [];
  const milliseconds = Number(count) * (UNITS_MS[unit] ?? 0);
  if (milliseconds > 0) return milliseconds;
  throw new InvalidArgumentError('Write a number with s, m, h or d, for example 90d.');
}

const AGO = /^(\d{1,6}) ?(s|secs?|seconds?|m|mins?|minutes?|h|hours?|d|days?) ago$/;
const DATE_TIME = /^(\d{4}-\d\d-\d\d)(?:[t ](\d\d:\d\d)(?:(:\d\d)(?:[.,](\d{1,9}))?)? ?(z|utc|[+-]\d\d(?::?\d\d)?)?)?$/;

/** Parses an ISO 8601 time, which is local without a zone, or one such as `10 minutes ago`, into milliseconds since 1970. */
export function instant(text: string, nowMs: number): number {
  const given = text.trim().toLowerCase();
  const [, count, unit = ''] = AGO.exec(given) ?? [];
  if (count !== undefined) return nowMs - Number(count) * (UNITS_MS[unit.charAt(0)] ?? 0);
  const [, date, minute = '00:00', second = ':00', fraction = '', zone] = DATE_TIME.exec(given) ?? [];
  const plain = `${date}T${minute}${second}.${fraction.padEnd(3, '0').slice(0, 3)}`;
  const offset =
    zone === undefined
      ? ''
      : /^[zu]/.test(zone)
        ? 'Z'
        : `${zone.slice(0, 3)}:${zone.length > 3 ? zone.slice(-2) : '00'}`;
  const atMs = Date.parse(plain + offset);
  // Date.parse takes 30 February for a day in March.
  if (date === undefined || Number.isNaN(atMs) || utcText(Date.parse(`${plain}Z`)) !== `${plain}Z`)
    throw new InvalidArgumentError(`Write a time like 2027-03-02T14:02:59Z, '2027-03-02 15:02' or '10 minutes ago'.`);
  if (zone === undefined && !localText(atMs).startsWith(plain))
    throw new InvalidArgumentError('The local clock has skipped this time: add a zone.');
  const laterMs = zone === undefined ? repetitionOf(atMs) : atMs;
  if (laterMs !== atMs)
    throw new InvalidArgumentError(
      `The local clock has shown this time twice: add a zone, as in ${localText(atMs)} or ${localText(laterMs)}.`,
    );
  return atMs;
}

/** The time at which the local clock, after it was set back, shows the time of `atMs` again; `atMs` if it does not. */
function repetitionOf(atMs: number): number {
  const offsetMs = (ms: number): number => new Date(ms).getTimezoneOffset() * 60_000;
  const laterMs = atMs + offsetMs(atMs + 86_400_000) - offsetMs(atMs);
  return laterMs - offsetMs(laterMs) === atMs - offsetMs(atMs) ? laterMs : atMs;
}

export function atOption(): Option {
  const description = `for an archive: the time, such as 2027-03-02T14:02:59Z or '10 minutes ago'; local without a zone (default: the newest state)`;
  return new Option('--at <time>', description).argParser((text) => instant(text, systemClock.wallMs()));
}
