import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { problemDocument } from '../../api/http/format/problem.js';
import { refusalOf } from '../../api/http/middleware/guard.js';
import { PAGE_HEADERS, PageFiles } from '../../api/page.js';
import { KvorumError, toKvorumError } from '../../base/errors/error.js';
import { systemScheduler } from '../../base/scheduler.js';
import { Gateway } from './gateway.js';
import { Lab, type LabOptions } from './lab.js';
import type { JsonObject } from './requests.js';
import { scenarioOf, timelineOf } from './scenario.js';
import { SAMPLE_MS } from './timeline.js';
import { LOOPBACK } from './topology.js';

/** The largest request body: a timeline of the greatest length fits several times. */
const BODY_BYTES_MAX = 512 * 1024;
/** Open event streams, each of which costs a few kilobytes four times a second. */
const STREAMS_MAX = 32;
/** The longest pause before each step of a scenario. */
const READING_MS_MAX = 10_000;

/** The Host headers of a client on this machine. Any other name may have been rebound to it by a web site (rule F8). */
const OWN_HOST = /^(?:127\.0\.0\.1|localhost|\[::1\])(?::\d+)?$/i;
/** The paths of the lab's page and API. All others belong to the replicas. */
const OWN_PATH = /^\/(?:$|ui\/|lab\/)/;
const JSON_TYPE = /^application\/json\s*(?:;|$)/i;
const COMMON_HEADERS = { 'cache-control': 'no-store', 'x-content-type-options': 'nosniff' } as const;

const PAGE = new PageFiles(new URL('../../ui/lab/static/', import.meta.url));

const QUERIES: ReadonlyMap<string, (lab: Lab) => unknown> = new Map<string, (lab: Lab) => unknown>([
  ['/lab/state', (lab) => lab.document()],
  ['/lab/timeline', (lab) => lab.saveTimeline()],
]);

type Command = (lab: Lab, body: JsonObject) => Promise<unknown>;

const COMMANDS: ReadonlyMap<string, Command> = new Map<string, Command>([
  ['/lab/faults', async (lab, body) => ({ fault: await lab.apply(textOf(body, 'fault')) })],
  ['/lab/run', run],
  ['/lab/stop', async (lab) => lab.stopRun()],
  ['/lab/clear', async (lab) => lab.clear()],
  ['/lab/reset', (lab) => lab.reset()],
]);

async function run(lab: Lab, body: JsonObject): Promise<unknown> {
  const { reading_ms: readingMs = 0, scenario, timeline } = body;
  if (typeof readingMs !== 'number' || readingMs < 0 || readingMs > READING_MS_MAX) {
    throw new KvorumError('bad_request', `"reading_ms" is a number from 0 to ${READING_MS_MAX}`);
  }
  if (timeline !== undefined) return lab.replay(await timelineOf(timeline));
  return lab.run(
    await (scenario === undefined ? lab.scenarios.named(textOf(body, 'name')) : scenarioOf(scenario)),
    readingMs,
  );
}

function textOf(body: JsonObject, name: string): string {
  const value = body[name];
  if (typeof value !== 'string') throw new KvorumError('bad_request', `"${name}" must be a string`);
  return value;
}

/**
 * The lab's HTTP API and page, on loopback. It runs apart from the replicas, so that no fault can take it down and no
 * production replica has a route that injects one.
 */
export class LabServer {
  readonly url: string;
  readonly lab: Lab;
  readonly #server: Server;
  readonly #gateway: Gateway;
  /** The open event streams, each with the last event of every name that it was sent. */
  readonly #streams = new Map<ServerResponse, Map<string, string>>();
  readonly #stopPublishing: () => void;

  /** Binds the port and starts the lab. Rejects with address_in_use before any replica is started. */
  static async start(options: LabOptions): Promise<LabServer> {
    const server = createServer();
    // Requests that arrive before the lab exists wait for it.
    const started = listen(server, options.port).then(
      async () => new LabServer(server, await Lab.start(options), options.port),
    );
    server.on('request', (request, response) => {
      started.then((self) => self.#answer(request, response)).catch(() => response.destroy());
    });
    return started.catch((error: unknown) => {
      server.close();
      throw error;
    });
  }

  private constructor(server: Server, lab: Lab, port: number) {
    this.url = `http://${LOOPBACK}:${port}`;
    this.lab = lab;
    this.#server = server;
    this.#gateway = new Gateway(() => lab.cluster());
    this.#stopPublishing = systemScheduler.every(SAMPLE_MS, () => this.#publish());
  }

  async close(): Promise<void> {
    this.#stopPublishing();
    this.#server.close();
    this.#server.closeAllConnections();
    await this.lab.close();
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    try {
      await this.#route(request, response);
    } catch (thrown) {
      const error = toKvorumError(thrown);
      const headers = { 'content-type': 'application/problem+json; charset=utf-8', connection: 'close' };
      response.writeHead(error.spec.http, { ...COMMON_HEADERS, ...headers }).end(problemDocument(error, '-'));
    }
  }

  async #route(request: IncomingMessage, response: ServerResponse): Promise<void> {
    if (!OWN_HOST.test(request.headers.host ?? '')) {
      throw new KvorumError('forbidden_host', `The lab answers only to ${LOOPBACK} and localhost`);
    }
    const refusal = refusalOf(request);
    if (refusal !== null) throw refusal;
    const [path = ''] = (request.url ?? '').split('?');
    if (!OWN_PATH.test(path)) return this.#gateway.forward(request, response);
    const command = COMMANDS.get(path);
    if (request.method !== (command === undefined ? 'GET' : 'POST')) {
      throw new KvorumError(command === undefined && !QUERIES.has(path) ? 'route_not_found' : 'method_not_allowed');
    }
    if (command !== undefined) {
      sendJson(response, (await command(this.lab, await readJson(request))) ?? {});
      this.#publish();
      return;
    }
    const site = request.headers['sec-fetch-site'] ?? 'none';
    if (path.startsWith('/lab/') && site !== 'none' && site !== 'same-origin')
      throw new KvorumError('forbidden_origin');
    if (path === '/lab/events') return this.#subscribe(response);
    const query = QUERIES.get(path);
    if (query !== undefined) return sendJson(response, query(this.lab));
    const file = await PAGE.find(path, request.headers.accept);
    if (file === null)
      throw new KvorumError('route_not_found', 'The lab serves its page to browsers, and its API below /lab/');
    response.writeHead(200, { ...COMMON_HEADERS, ...PAGE_HEADERS, 'content-type': file.type }).end(file.bytes);
  }

  #subscribe(response: ServerResponse): void {
    if (this.#streams.size >= STREAMS_MAX)
      throw new KvorumError('busy', `${STREAMS_MAX} event streams are open already`);
    response.writeHead(200, { ...COMMON_HEADERS, 'content-type': 'text/event-stream; charset=utf-8' });
    response.write('retry: 500\n\n');
    this.#streams.set(response, new Map());
    response.on('close', () => this.#streams.delete(response));
    this.#publish();
  }

  /** Sends the members of the state that have changed. A slow reader skips states, so nothing queues for it. */
  #publish(): void {
    this.#gateway.endStalled();
    if (this.#streams.size === 0) return;
    const members = Object.entries(this.lab.document()).map(([name, value]) => [name, JSON.stringify(value)] as const);
    for (const [response, sent] of this.#streams) {
      if (response.writableNeedDrain) continue;
      const changed = members.filter(([name, json]) => sent.get(name) !== json);
      for (const [name, json] of changed) sent.set(name, json);
      if (changed.length > 0)
        response.write(changed.map(([name, json]) => `event: ${name}\ndata: ${json}\n\n`).join(''));
    }
  }
}

async function listen(server: Server, port: number): Promise<void> {
  try {
    await once(server.listen(port, LOOPBACK), 'listening');
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code !== 'EADDRINUSE') throw cause;
    const detail = `${LOOPBACK}:${port} is in use, perhaps by another lab: open that one, or choose another --port`;
    throw new KvorumError('address_in_use', detail, { cause });
  }
}

/** Reads a JSON object. The content type matters: a page of another site cannot send it without a CORS preflight. */
async function readJson(request: IncomingMessage): Promise<JsonObject> {
  if (!JSON_TYPE.test(request.headers['content-type'] ?? '')) {
    throw new KvorumError('unsupported_media_type', 'The lab takes only Content-Type: application/json');
  }
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of request as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes <= BODY_BYTES_MAX) chunks.push(chunk);
  }
  if (bytes > BODY_BYTES_MAX)
    throw new KvorumError('request_too_large', `A request has at most ${BODY_BYTES_MAX} bytes`);
  let body: unknown;
  try {
    body = bytes === 0 ? {} : JSON.parse(Buffer.concat(chunks).toString());
  } catch (cause) {
    throw new KvorumError('malformed_json', undefined, { cause });
  }
  if (typeof body !== 'object' || body === null) throw new KvorumError('bad_request', 'The body must be a JSON object');
  return body as JsonObject;
}

function sendJson(response: ServerResponse, document: unknown): void {
  response.writeHead(200, { ...COMMON_HEADERS, 'content-type': 'application/json; charset=utf-8' });
  response.end(JSON.stringify(document));
}
