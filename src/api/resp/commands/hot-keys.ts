// HOTKEYS of Redis 8.6. A session covers all replicas, except that a node of Redis Cluster answers for itself.

import { HASH_SLOTS } from '../../../base/hash-slot.js';
import { ROWS_MAX, type Measure } from '../../../base/load-view.js';
import { block, integer, multiple, optional, word } from '../../../commands/syntax.js';
import type { HotKeysOrder, HotKeysSettings, Unconfirmed } from '../../../replica/client-orders.js';
import { heaviest } from '../../../replica/load/tally.js';
import { joined, totalOf } from '../../cluster-load.js';
import { keyspaceOf, type Client } from '../client.js';
import type { HotKeysReport, NoSession } from '../hot-keys.js';
import { SYNTAX_ERROR } from '../replies.js';
import type { ReplyWriter } from '../reply-writer.js';
import type { Request } from '../request.js';
import { ownShard } from '../shards.js';
import type { CommandFlag } from './command.js';
import { ordering, withOrders, type OrderPlan, type Planner } from './orders.js';
import { container } from './subcommands.js';

type SlotRange = readonly [first: number, last: number];

const SECONDS_MAX = 1_000_000;
const IN_PROGRESS = 'ERR hotkey tracking session already in progress';
const NOT_STOPPED = 'ERR hotkey tracking session in progress, stop tracking first';

/** The options of START that take one number. */
const NUMBERS = [
  { token: 'count', field: 'count', max: ROWS_MAX, error: `ERR COUNT must be between 1 and ${ROWS_MAX}` },
  { token: 'duration', field: 'seconds', max: SECONDS_MAX, error: `ERR DURATION must be between 1 and ${SECONDS_MAX}` },
  { token: 'sample', field: 'ratio', max: 2 ** 31 - 1, error: 'ERR SAMPLE ratio must be positive' },
] as const;

function numberAt(request: Request, at: number, min: number, max: number): number | null {
  const value = request.integer(at);
  return value === null || value < min || value > max ? null : Number(value);
}

function ownSlots(client: Client): readonly SlotRange[] {
  if (!client.server.isCluster) return [[0, HASH_SLOTS - 1]];
  return ownShard(client.server, keyspaceOf(client))?.ranges ?? [];
}

/** Parses `SLOTS count slot...` at word `at`. */
function parseSlots(client: Client, request: Request, at: number): readonly number[] | string {
  if (!client.server.isCluster) return 'ERR SLOTS parameter cannot be used in non-cluster mode';
  const count = numberAt(request, at + 1, 1, HASH_SLOTS);
  if (count === null) return `ERR SLOTS count must be between 1 and ${HASH_SLOTS}`;
  if (at + 2 + count > request.count) return 'ERR not enough slot numbers provided';
  const own = ownSlots(client);
  const slots = new Set<number>();
  while (slots.size < count) {
    const slot = numberAt(request, at + 2 + slots.size, 0, HASH_SLOTS - 1);
    if (slot === null) return 'ERR Invalid or out of range slot';
    if (!own.some(([first, last]) => first <= slot && slot <= last)) return `ERR slot ${slot} not handled by this node`;
    if (slots.has(slot)) return 'ERR duplicate slot number';
    slots.add(slot);
  }
  return [...slots].sort((one, other) => one - other);
}

function parseStart(client: Client, request: Request): HotKeysSettings | string {
  if (request.count < 4 || !request.is(2, 'metrics')) return 'ERR METRICS parameter is required';
  const metrics = numberAt(request, 3, 1, 2);
  if (metrics === null) return 'ERR METRICS count must be > 0 and <= 2';
  if (4 + metrics > request.count) return 'ERR METRICS count does not match number of metric types provided';
  const times = (name: string): number => Number(request.is(4, name)) + Number(metrics === 2 && request.is(5, name));
  const twice = ['cpu', 'net'].find((name) => times(name) > 1);
  if (twice !== undefined) return `ERR METRICS ${twice.toUpperCase()} defined more than once!`;
  const [cpu, net] = [times('cpu') > 0, times('net') > 0];
  if (!cpu && !net) return 'ERR METRICS no valid metrics passed. Supported: CPU|NET';
  let settings: HotKeysSettings = { cpu, net, count: 10, seconds: null, ratio: 1, slots: [] };
  for (let at = 4 + metrics; at < request.count; at += 2) {
    const option = NUMBERS.find(({ token }) => request.is(at, token));
    if (at + 1 === request.count || (option === undefined && !request.is(at, 'slots'))) return SYNTAX_ERROR.message;
    if (option === undefined) {
      const slots =
        settings.slots.length > 0 ? 'ERR SLOTS parameter already specified' : parseSlots(client, request, at);
      if (typeof slots === 'string') return slots;
      settings = { ...settings, slots };
      at += slots.length;
    } else {
      const value = numberAt(request, at + 1, 1, option.max);
      if (value === null) return option.error;
      settings = { ...settings, [option.field]: value };
    }
  }
  return settings;
}

function rangesOf(slots: readonly number[]): readonly SlotRange[] {
  const firsts = slots.filter((slot, at) => slots[at - 1] !== slot - 1);
  const lasts = slots.filter((slot, at) => slots[at + 1] !== slot + 1);
  return firsts.map((first, at) => [first, lasts[at] ?? first]);
}

type Field = readonly [name: string, write: (out: ReplyWriter) => void];

function list<Element>(elements: readonly Element[], write: (out: ReplyWriter, element: Element) => void): Field[1] {
  return (out) => {
    out.array(elements.length);
    for (const element of elements) write(out, element);
  };
}

/** The fields of HOTKEYS GET in Redis' order. Under SAMPLE, the sampled figures are the expected share of the whole ones. */
function fieldsOf(client: Client, reports: readonly HotKeysReport[], first: HotKeysReport): readonly Field[] {
  const { count, cpu, net, ratio, slots } = first.settings;
  const whole = (name: string, value: number, isShown = true): Field[] =>
    isShown ? [[name, (out) => out.integer(Math.round(value))]] : [];
  const all = totalOf(reports.map(({ total }) => total));
  const selected = totalOf(reports.map((report) => report.selected));
  const processes = [...new Map(reports.map((report) => [report.cpu.process, report.cpu])).values()];
  const cpuMs = (field: 'userMs' | 'systemMs'): number => processes.reduce((sum, each) => sum + each[field], 0);
  // As in Redis, the keys of one name in several databases are one row.
  const keys = joined(reports, 'keys', (id) => id.slice(id.indexOf('\n') + 1));
  const ranking = (name: string, by: Measure): Field => {
    const rows = heaviest(keys, by, count);
    const cells = rows.flatMap(([key, load]) => [key, (by === 'time' ? load.time_ms * 1000 : load.bytes) / ratio]);
    return [
      name,
      list(cells, (out, cell) => (typeof cell === 'string' ? out.byteString(cell) : out.integer(Math.round(cell)))),
    ];
  };
  const hasSlots = slots.length > 0;
  const ranges = (hasSlots ? rangesOf(slots) : ownSlots(client)).map((range) => [...new Set(range)]);
  return [
    ...whole('tracking-active', Number(reports.some(({ isActive }) => isActive))),
    ...whole('sample-ratio', ratio),
    ['selected-slots', list(ranges, (out, range) => list(range, (_, slot) => out.integer(slot))(out))],
    ...whole('sampled-commands-selected-slots-us', (selected.time_ms * 1000) / ratio, hasSlots && ratio > 1),
    ...whole('all-commands-selected-slots-us', selected.time_ms * 1000, hasSlots),
    ...whole('all-commands-all-slots-us', all.time_ms * 1000),
    ...whole('net-bytes-sampled-commands-selected-slots', selected.bytes / ratio, hasSlots && ratio > 1),
    ...whole('net-bytes-all-commands-selected-slots', selected.bytes, hasSlots),
    ...whole('net-bytes-all-commands-all-slots', all.bytes),
    ...whole('collection-start-time-unix-ms', first.startMs),
    ...whole('collection-duration-ms', first.durationMs),
    ...whole('total-cpu-time-user-ms', cpuMs('userMs'), cpu),
    ...whole('total-cpu-time-sys-ms', cpuMs('systemMs'), cpu),
    ...whole('total-net-bytes', selected.bytes / ratio, net),
    ...(cpu ? [ranking('by-cpu-time-us', 'time')] : []),
    ...(net ? [ranking('by-net-bytes', 'bytes')] : []),
  ];
}

/** The reports of the session that most replicas have, or of the later one. A replica that has missed START has an earlier session. */
function commonSession(reports: readonly HotKeysReport[]): readonly HotKeysReport[] {
  const latestFirst = reports.toSorted((one, other) => other.startMs - one.startMs);
  const sessions = latestFirst.map(({ startMs }) => reports.filter((each) => each.startMs === startMs));
  return sessions.sort((one, other) => other.length - one.length)[0] ?? [];
}

function answerGet(client: Client, out: ReplyWriter, results: readonly string[], absent: readonly Unconfirmed[]): void {
  const all = results.map((result) => JSON.parse(result) as HotKeysReport | NoSession);
  const reports = commonSession(all.filter((each) => 'startMs' in each));
  const missing = [...absent, ...all.filter((each) => !reports.some(({ replica }) => replica === each.replica))];
  const [first] = reports;
  if (first === undefined) return out.nil();
  const unanswered: Field = ['unanswered-replicas', list(missing, (_, { replica }) => out.text(replica))];
  const fields = [...fieldsOf(client, reports, first), ...(missing.length > 0 ? [unanswered] : [])];
  out.array(1);
  out.map(fields.length);
  for (const [name, write] of fields) {
    out.text(name);
    write(out);
  }
}

/** `answer` gets a result from each replica that has a running session, and for the order `get` from each replica. */
function plan({ server }: Client, order: HotKeysOrder, answer: OrderPlan['answer']): OrderPlan {
  return {
    name: `HOTKEYS ${order.action.toUpperCase()}`,
    order,
    isLocal: server.isCluster,
    isWhole: (_results, unconfirmed) => unconfirmed.every(({ isAbsent }) => isAbsent),
    answer,
  };
}

const kind = 'hotkeys';

const planStart: Planner = (client, request) => {
  const settings = client.server.hotKeys.isActive ? IN_PROGRESS : parseStart(client, request);
  if (typeof settings === 'string') return settings;
  const [starter, startMs] = [client.id, Math.floor(client.server.clock.wallMs())];
  return plan(client, { kind, action: 'start', starter, startMs, settings }, (out, active) => {
    if (active.length === 0) return out.ok();
    // A replica that had no session, as after a restart, has begun one, which might never end.
    void client.server.orders.runEverywhere({ kind, action: 'withdraw', starter });
    out.error(IN_PROGRESS);
  });
};
const planStop: Planner = (client) =>
  plan(client, { kind, action: 'stop' }, (out, active) => (active.length > 0 ? out.ok() : out.nil()));
const planReset: Planner = (client) =>
  plan(client, { kind, action: 'reset' }, (out, active) => (active.length > 0 ? out.error(NOT_STOPPED) : out.ok()));
const planGet: Planner = (client) =>
  plan(client, { kind, action: 'get' }, (out, results, absent) => answerGet(client, out, results, absent));

const FACTS: { readonly flags: readonly CommandFlag[]; readonly since: string } = {
  flags: ['admin', 'noscript'],
  since: '8.6.0',
};

export const HOTKEYS = withOrders(
  container(
    { ...FACTS, name: kind, arity: -2, flags: [], group: 'server', summary: 'A container for hot key commands' },
    [
      {
        ...FACTS,
        name: 'hotkeys|start',
        arity: -2,
        arguments: [
          block('metrics', [integer('count'), optional(word('CPU')), optional(word('NET'))], 'METRICS'),
          optional(integer('k', 'COUNT')),
          optional(integer('seconds', 'DURATION')),
          optional(integer('ratio', 'SAMPLE')),
          optional(block('slots', [integer('count'), multiple(integer('slot'))], 'SLOTS')),
        ],
        summary: 'Begin to count the time and bytes of keys',
        help: [
          'METRICS <count> [CPU] [NET] [COUNT <k>] [DURATION <seconds>] [SAMPLE <ratio>] [SLOTS <count> <slot> ...]',
          'Find the <k> keys (default: 10) with the most time or bytes, until STOP or for <seconds>.',
        ],
        run: ordering(planStart),
      },
      {
        ...FACTS,
        name: 'hotkeys|stop',
        arity: 2,
        summary: 'Stop counting, and keep the result',
        help: ['', 'Stop counting, and keep the result.'],
        run: ordering(planStop),
      },
      {
        ...FACTS,
        name: 'hotkeys|get',
        arity: 2,
        summary: 'Return the hot keys of the running or last session',
        help: ['', 'Return the hot keys of the running or last session.'],
        run: ordering(planGet),
      },
      {
        ...FACTS,
        name: 'hotkeys|reset',
        arity: 2,
        summary: 'Discard the result of a stopped session',
        help: ['', 'Discard the result of a stopped session.'],
        run: ordering(planReset),
      },
    ],
  ),
  { 'hotkeys|start': planStart, 'hotkeys|stop': planStop, 'hotkeys|get': planGet, 'hotkeys|reset': planReset },
);
