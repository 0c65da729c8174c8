import { once } from 'node:events';
import { connect, type ClientHttp2Session, type ClientHttp2Stream } from 'node:http2';
import protobuf from 'protobufjs';
import type { Coordinator } from './coordinator.js';

/** The fields of etcd's gRPC API that the benchmark uses. */
const { root } = protobuf.parse(`syntax = "proto3";
  message Put { string key = 1; string value = 2; int64 lease = 3; }
  message Range { string key = 1; }
  message Ranged { repeated Item items = 2; }
  message Grant { int64 ttl = 1; int64 id = 2; }
  message KeepAlive { int64 id = 1; }
  message KeptAlive { int64 id = 2; int64 ttl = 3; }
  message Lock { string name = 1; int64 lease = 2; }
  message Locked { string key = 2; }
  message Unlock { string key = 1; }
  message Watch { message Create { string key = 1; } Create create = 1; }
  message Item { string key = 1; int64 created = 2; int64 revision = 3; int64 version = 4; string value = 5; }
  message Watched { message Event { Item item = 2; } int64 id = 2; bool created = 3; repeated Event events = 11; }`);
const HEAD_BYTES = 5;
/** A waiter's lease outlasts the run, so that etcd is spared its renewals. */
const SESSION_SECONDS = 600;

type Message = Readonly<Record<string, unknown>>;

let lastLease = 0;

function encode(type: string, fields: Message): Buffer {
  const body = root.lookupType(type).encode(fields).finish();
  const head = Buffer.alloc(HEAD_BYTES);
  head.writeUInt32BE(body.length, 1);
  return Buffer.concat([head, body]);
}

function onMessages(stream: ClientHttp2Stream, type: string, receive: (message: Message) => void): void {
  const decoder = root.lookupType(type);
  let rest: Buffer = Buffer.alloc(0);
  stream.on('data', (chunk: Buffer) => {
    rest = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
    while (rest.length >= HEAD_BYTES && rest.length >= HEAD_BYTES + rest.readUInt32BE(1)) {
      const end = HEAD_BYTES + rest.readUInt32BE(1);
      receive(decoder.decode(rest.subarray(HEAD_BYTES, end)));
      rest = rest.subarray(end);
    }
  });
}

/** A client of etcd on one HTTP/2 connection. Its watches share one stream, and its locks are those of etcd's lock service. */
export class EtcdCoordinator implements Coordinator {
  readonly #session: ClientHttp2Session;
  readonly #sharesLease: boolean;
  /** etcd confirms new watches in the order of their requests. */
  readonly #creating: { readonly created: () => void; readonly onEvent: () => void }[] = [];
  readonly #watches = new Map<number, () => void>();
  readonly #losses = new Map<number, (() => void)[]>();
  readonly #timers: NodeJS.Timeout[] = [];
  #watchStream: ClientHttp2Stream | undefined;
  #renewals: ClientHttp2Stream | undefined;
  #sharedLease: Promise<number> | undefined;

  /** With `sharesLease`, all registrations of this client have one lease, and so live and die together. */
  constructor(port: number, sharesLease: boolean) {
    this.#session = connect(`http://127.0.0.1:${port}`, { maxSessionMemory: 1000 });
    this.#sharesLease = sharesLease;
  }

  async put(key: string, value: string, lease = 0): Promise<void> {
    await this.#call('etcdserverpb.KV/Put', encode('Put', { key, value, lease }));
  }

  get(key: string): Promise<Message> {
    return this.#call('etcdserverpb.KV/Range', encode('Range', { key }), 'Ranged');
  }

  async contender(name: string): ReturnType<Coordinator['contender']> {
    const lease = await this.#grant(SESSION_SECONDS);
    return async () => {
      const { key } = await this.#call('v3lockpb.Lock/Lock', encode('Lock', { name, lease }), 'Locked');
      return async () => void (await this.#call('v3lockpb.Lock/Unlock', encode('Unlock', { key })));
    };
  }

  watch(key: string, onEvent: () => void): Promise<void> {
    const stream = (this.#watchStream ??= this.#stream('etcdserverpb.Watch/Watch', 'Watched', (message) => {
      const id = Number(message['id']);
      const creating = message['created'] === true ? this.#creating.shift() : undefined;
      if (creating !== undefined) this.#watches.set(id, creating.onEvent);
      creating?.created();
      for (const _ of message['events'] as readonly unknown[]) this.#watches.get(id)?.();
    }));
    stream.write(encode('Watch', { create: { key } }));
    return new Promise((created) => this.#creating.push({ created, onEvent }));
  }

  async register(key: string, value: string, ttlMs: number, onLost: () => void): Promise<void> {
    const lease = await (this.#sharesLease ? (this.#sharedLease ??= this.#renewed(ttlMs)) : this.#renewed(ttlMs));
    this.#losses.get(lease)?.push(onLost);
    await this.put(key, value, lease);
  }

  close(): void {
    for (const timer of this.#timers) clearInterval(timer);
    this.#session.destroy();
  }

  /** Grants a lease, and renews it every third of its time, as etcd's own client does. */
  async #renewed(ttlMs: number): Promise<number> {
    const id = await this.#grant(ttlMs / 1000);
    const stream = (this.#renewals ??= this.#stream('etcdserverpb.Lease/LeaseKeepAlive', 'KeptAlive', (kept) => {
      if (Number(kept['ttl']) <= 0)
        for (const onLost of this.#losses.get(Number(kept['id']))?.splice(0) ?? []) onLost();
    }));
    const renewal = encode('KeepAlive', { id });
    this.#losses.set(id, []);
    this.#timers.push(setInterval(() => stream.write(renewal), ttlMs / 3));
    return id;
  }

  async #grant(ttl: number): Promise<number> {
    const id = ++lastLease;
    await this.#call('etcdserverpb.Lease/LeaseGrant', encode('Grant', { ttl, id }));
    return id;
  }

  #request(method: string): ClientHttp2Stream {
    const headers = { ':method': 'POST', ':path': `/${method}`, 'content-type': 'application/grpc', te: 'trailers' };
    return this.#session.request(headers);
  }

  #stream(method: string, type: string, receive: (message: Message) => void): ClientHttp2Stream {
    const stream = this.#request(method);
    onMessages(stream, type, receive);
    return stream;
  }

  /** Makes a unary call. Without a `type`, its response is not decoded. */
  async #call(method: string, request: Buffer, type?: string): Promise<Message> {
    let response: Message = {};
    let outcome: Message = {};
    const stream =
      type === undefined ? this.#request(method).resume() : this.#stream(method, type, (one) => (response = one));
    for (const event of ['response', 'trailers']) stream.on(event, (headers: Message) => (outcome = headers));
    await once(stream.end(request), 'close');
    if (outcome['grpc-status'] !== '0') throw new Error(`${method} failed: ${String(outcome['grpc-message'])}`);
    return response;
  }
}
