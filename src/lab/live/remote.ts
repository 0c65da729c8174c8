import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { createParser, type EventSourceMessage } from 'eventsource-parser';
import { KvorumError } from '../../base/errors/error.js';
import type { LabDocument } from './documents.js';
import { bodyOf, Requests, type JsonObject } from './requests.js';
import { LOOPBACK } from './topology.js';

/** Longer than any command of the lab retries. */
const ANSWER_MS = 60_000;

/** A client of a running lab, for the commands of a second terminal. */
export class RemoteLab {
  readonly #port: number;

  constructor(port: number) {
    this.#port = port;
  }

  /** Sends a command, or without a body a query. Throws the lab's error, or cannot_connect. */
  async request<Answer>(name: string, body?: JsonObject): Promise<Answer> {
    const requests = new Requests(ANSWER_MS);
    const request = body === undefined ? ({ method: 'GET' } as const) : ({ method: 'POST', body } as const);
    const reply = await requests.send(this.#port, { ...request, path: `/lab/${name}` });
    requests.close();
    if (reply.error?.code === 'cannot_connect' || reply.error?.code === 'route_not_found') throw this.#absent();
    // The remedy of bad_request refers to the HTTP API, which the user of a terminal has not seen.
    if (reply.error?.code === 'bad_request') throw new KvorumError('usage', reply.error.message);
    return bodyOf(reply) as Answer;
  }

  /** Yields each new value of one member of the lab's state. Throws cannot_connect when the lab ends. */
  async *follow<Name extends keyof LabDocument>(name: Name): AsyncGenerator<LabDocument[Name], never> {
    const request = get({ host: LOOPBACK, port: this.#port, path: '/lab/events', agent: false });
    const events: EventSourceMessage[] = [];
    const parser = createParser({ onEvent: (event) => void events.push(event) });
    try {
      const [response] = (await once(request, 'response')) as [IncomingMessage];
      for await (const chunk of response.setEncoding('utf8') as AsyncIterable<string>) {
        parser.feed(chunk);
        for (const { data, event } of events.splice(0)) if (event === name) yield JSON.parse(data) as LabDocument[Name];
      }
    } catch {
      // A broken stream and an ended one both mean that the lab is gone.
    } finally {
      request.destroy();
    }
    throw this.#absent();
  }

  #absent(): KvorumError {
    const detail = `No lab answers at ${LOOPBACK}:${this.#port}: start one with \`kvorum lab\`, or name its --port`;
    return new KvorumError('cannot_connect', detail);
  }
}
