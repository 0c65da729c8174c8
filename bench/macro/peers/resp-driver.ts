import { createHash, randomBytes } from 'node:crypto';
import { systemClock } from '../../../src/base/clock.js';
import type { Prng } from '../../../src/base/prng.js';
import { systemScheduler } from '../../../src/base/scheduler.js';
import type { DriverContext, LaneFactories } from '../../../src/lab/workload/drivers.js';
import { KEY_BYTES, writeKey, writeNumber, type Protocol } from '../../../src/lab/workload/lanes/protocol.js';
import { request, RespReader } from '../../../src/lab/workload/lanes/resp.js';
import { SocketLane } from '../../../src/lab/workload/lanes/socket-lane.js';

/** A fixed-window rate limiter of three calls. */
const RATE_LIMITER = `
local hits = redis.call('INCR', KEYS[1])
redis.call('PEXPIRE', KEYS[1], ARGV[1], 'NX')
if hits > tonumber(ARGV[2]) then return -1 end
return redis.call('PTTL', KEYS[1])`;
/** A window of one minute, and a limit that no run reaches. */
const RATE_LIMITER_CALL = 'EVALSHA <sha> 1 rate:<key> 60000 1000000000';
/** Values are slices of this many random bytes: far beyond the window of Snappy or LZF, so nothing compresses. */
const VALUE_POOL_BYTES = 4 * 1024 * 1024;
const KEY_PLACEHOLDER = '?'.repeat(KEY_BYTES);
const SCORE_DIGITS = 9;
const SCORE_MIN = 10 ** (SCORE_DIGITS - 1);

type Requests = Pick<Protocol, 'requestBytesMax' | 'write'>;

/**
 * Drives the Redis protocol with the requests that `kvorum bench` lacks. The generator imports a driver by URL, so the
 * options are query parameters:
 *
 * - `command`: words with the placeholders <key>, <value>, <score> and <digit>. Commands separated by "; " take turns.
 * - `lua`: a script that each connection loads, and that <sha> names in `command`.
 * - `script`, instead of those two: the rate limiter, with this many bytes of unused source.
 * - `confirm`: a command that follows each pipeline, such as WAITAOF.
 */
export function createLaneFactories({ endpoints, prng, settings }: DriverContext): LaneFactories {
  const { pipeline, timeoutMs, valueBytes } = settings;
  const query = new URL(import.meta.url).searchParams;
  const [script, confirm] = [query.get('script'), query.get('confirm')];
  const lua = script === null ? query.get('lua') : unusedFunction(Number(script)) + RATE_LIMITER;
  const sha = createHash('sha1')
    .update(lua ?? '')
    .digest('hex');
  const commands = (query.get('command') ?? RATE_LIMITER_CALL).replace('<sha>', sha).split('; ');
  const values = prng.fork('values');
  const protocol: Protocol = {
    ...inTurns(commands.map((command) => commandRequests(command, valueBytes.max, values))),
    greeting: lua === null ? null : request('SCRIPT', 'LOAD', lua),
    confirmation: confirm === null ? null : request(...confirm.split(' ')),
    createReader: () => new RespReader(),
  };
  const options = { endpoints, protocol, pipeline, timeoutMs, clock: systemClock, scheduler: systemScheduler };
  return () => (events) => new SocketLane(options, events);
}

function commandRequests(command: string, valueBytes: number, prng: Prng): Requests {
  const pool = randomBytes(VALUE_POOL_BYTES + valueBytes);
  const placeholders = {
    '<key>': KEY_PLACEHOLDER,
    '<value>': '!'.repeat(valueBytes),
    '<score>': '#'.repeat(SCORE_DIGITS),
    '<digit>': '%',
  };
  const filled = command.replaceAll(/<\w+>/g, (name) => (placeholders as Record<string, string>)[name] ?? name);
  const template = request(...filled.split(' '));
  const [keyOffset = -1, valueOffset = -1, scoreOffset = -1, digitOffset = -1] = Object.values(placeholders).map(
    (text) => template.indexOf(text),
  );
  return {
    requestBytesMax: template.length,
    write: (target, at, _kind, key) => {
      target.set(template, at);
      if (keyOffset >= 0) writeKey(target, at + keyOffset, key);
      if (scoreOffset >= 0) writeNumber(target, at + scoreOffset, SCORE_MIN + (prng.uint32() % (9 * SCORE_MIN)));
      if (digitOffset >= 0) writeNumber(target, at + digitOffset, prng.uint32() % 10);
      if (valueOffset >= 0) {
        const from = prng.uint32() % VALUE_POOL_BYTES;
        pool.copy(target, at + valueOffset, from, from + valueBytes);
      }
      return at + template.length;
    },
  };
}

function inTurns(all: readonly Requests[]): Requests {
  let turn = 0;
  return {
    requestBytesMax: Math.max(...all.map(({ requestBytesMax }) => requestBytesMax)),
    write: (target, at, kind, key) => (all[turn++ % all.length] as Requests).write(target, at, kind, key),
  };
}

/** Lua code that is compiled and never called, like most of a job queue's script on any one call. */
function unusedFunction(bytes: number): string {
  let body = '';
  for (let line = 0; body.length < bytes; line++) {
    const name = createHash('sha1').update(String(line)).digest('hex').slice(0, 12);
    body += `  if job == '${name}' then redis.call('SET', KEYS[1] .. ':${name}', ${line}) end\n`;
  }
  return body === '' ? '' : `local function unused(job)\n${body}end`;
}
