// HTTP beside etcd's JSON gateway, and the TypeScript client beside a plain gRPC client of etcd.

import { connect } from '../../../src/client/index.js';
import { EtcdCoordinator } from '../peers/etcd-coordinator.js';
import { quiet } from '../rounds.js';
import { Inputs } from './inputs.js';
import { DEPTH_MAX, measure, repeat, type Load } from './measure.js';
import { costOrFailure, timeOn, withSystems, type Part, type Settings, type Started } from './part.js';
import { UsageMeter } from './usage.js';

interface Client {
  get(key: string): Promise<unknown>;
  put(key: string, value: string): Promise<unknown>;
  close(): void;
}

interface Drawn {
  readonly key: string;
  readonly value: string;
  /** The keys of a range: a tenth of all. */
  readonly limit: number;
}

type Request = readonly [method: string, path: string, body?: object];
/** The requests of one operation. */
type Requests = (drawn: Drawn) => readonly Request[];

const base64 = (text: string): string => Buffer.from(text).toString('base64');
const pairOf = ({ key, value }: Drawn): object => ({ key: base64(key), value: base64(value) });
const put = ({ key, value }: Drawn): Request => ['PUT', `/kv/${key}`, { value }];
const etcdPut = (drawn: Drawn): Request => ['POST', '/v3/kv/put', pairOf(drawn)];
const KEYS_PER_RANGE_KEY = 10;
/** A client of HTTP needs more requests than one of the Redis protocol until the code is warm. */
const ROWS_OF_TIME = 3;

const HTTP_ROWS: Readonly<Record<string, Readonly<Record<'kvorum' | 'etcd', Requests>>>> = {
  'http-get': {
    kvorum: ({ key }) => [['GET', `/kv/${key}`]],
    etcd: ({ key }) => [['POST', '/v3/kv/range', { key: base64(key) }]],
  },
  'http-range': {
    kvorum: ({ limit }) => [['GET', `/kv?prefix=key:&limit=${limit}`]],
    etcd: ({ limit }) => [['POST', '/v3/kv/range', { key: base64('key:'), range_end: base64('key;'), limit }]],
  },
  'http-put': { kvorum: (drawn) => [put(drawn)], etcd: (drawn) => [etcdPut(drawn)] },
  'http-txn': {
    kvorum: ({ key, value }) => [
      // oxlint-disable-next-line unicorn/no-thenable -- a field of the API
      ['POST', '/txn', { if: [{ key, exists: true }], then: [{ op: 'put', key, value }] }],
    ],
    etcd: (drawn) => {
      const compare = [{ key: base64(drawn.key), target: 'VERSION', result: 'GREATER', version: 0 }];
      return [['POST', '/v3/kv/txn', { compare, success: [{ request_put: pairOf(drawn) }] }]];
    },
  },
  'http-delete': {
    kvorum: ({ value }) => [
      ['PUT', `/kv/new:${value}`, { value }],
      ['DELETE', `/kv/new:${value}`],
    ],
    etcd: (drawn) => [
      etcdPut({ ...drawn, key: `new:${drawn.value}` }),
      ['POST', '/v3/kv/deleterange', { key: base64(`new:${drawn.value}`) }],
    ],
  },
};

const CLIENT_ROWS: Readonly<Record<string, (client: Client, drawn: Drawn) => Promise<unknown>>> = {
  'client-get': (client, { key }) => client.get(key),
  'client-put': (client, { key, value }) => client.put(key, value),
};

async function send(origin: string, requests: readonly Request[]): Promise<void> {
  for (const [method, path, body] of requests) {
    const content = body && { body: JSON.stringify(body), headers: { 'content-type': 'application/json' } };
    const response = await fetch(origin + path, { method, ...content });
    const text = await response.text();
    if (!response.ok) throw new Error(`${method} ${path}: status ${response.status}: ${text.slice(0, 200)}`);
  }
}

class Target {
  readonly started: Started;
  readonly meter: UsageMeter;
  readonly client: Client;
  readonly #inputs: Inputs;
  readonly #origin: string;
  readonly #api: 'kvorum' | 'etcd';

  constructor(started: Started, { scale, seed }: Settings) {
    const { httpPort = 0, pids } = started.running;
    this.started = started;
    this.meter = new UsageMeter(pids);
    this.#inputs = new Inputs(seed, scale);
    this.#origin = `http://127.0.0.1:${httpPort}`;
    this.#api = started.spec.protocol === 'etcd' ? 'etcd' : 'kvorum';
    this.client = this.#api === 'etcd' ? new EtcdCoordinator(httpPort, false) : connect(this.#origin);
  }

  async loadKeys(): Promise<void> {
    const { size } = this.#inputs;
    for (let from = 0; from < size; from += DEPTH_MAX) {
      const pairs = Array.from({ length: Math.min(DEPTH_MAX, size - from) }, (_, at) => this.#draw(from + at));
      await Promise.all(pairs.map(({ key, value }) => this.client.put(key, value)));
    }
    await quiet(this.started.running.pids);
  }

  loadOf(id: string): Load {
    const [requests, call] = [HTTP_ROWS[id]?.[this.#api], CLIENT_ROWS[id]];
    const step = (): Promise<unknown> =>
      call?.(this.client, this.#draw()) ?? send(this.#origin, requests?.(this.#draw()) ?? []);
    return { run: (depth, ms) => repeat(depth, ms, step), timesClient: call !== undefined };
  }

  #draw(index?: number): Drawn {
    const [key = '', value = ''] = this.#inputs.fill('key:<member> <serial>-<value>', index).flat();
    return { key, value, limit: Math.floor(this.#inputs.size / KEYS_PER_RANGE_KEY) };
  }
}

export const http: Part = {
  name: 'http',
  peer: 'etcd',
  ids: [...Object.keys(HTTP_ROWS), ...Object.keys(CLIENT_ROWS)],
  run: (ids, systems, settings, add) =>
    withSystems(systems, async (started) => {
      const { size } = new Inputs(settings.seed, settings.scale);
      const targets = started.map((each) => new Target(each, settings));
      for (const target of targets) await target.loadKeys();
      await Promise.all(targets.map(({ meter }) => meter.calibrate()));
      for (const id of ids) {
        for (const target of targets) {
          const { spec } = target.started;
          const cost = measure(target.meter, target.loadOf(id), timeOn(spec, ROWS_OF_TIME * settings.rowMs));
          add({ id, size, isFlat: id !== 'http-range', system: spec, cost: await costOrFailure(cost) });
        }
      }
      for (const { client } of targets) client.close();
    }),
};
