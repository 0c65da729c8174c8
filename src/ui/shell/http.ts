/** Requests to the HTTP API of the page's own origin, with the viewer's credentials. */
import { createParser, type EventSourceMessage } from 'eventsource-parser';
import { storedText } from './store.js';

/** The Authorization header. It is kept per tab and never in a cookie, so that no other site can cause its use. */
export const authorization = storedText('sessionStorage', 'kvorum.authorization');

/** A stream is broken if it is silent for this long; the API sends an event at least every five seconds. */
const SILENCE_MS_MAX = 15_000;

/** A problem document of the API, or with status 0 a request that got no response. */
export class Problem extends Error {
  readonly status: number;
  readonly code: string;

  constructor(status: number, code: string, detail: string) {
    super(detail);
    this.status = status;
    this.code = code;
  }
}

export function toProblem(error: unknown): Problem {
  return error instanceof Problem ? error : new Problem(0, 'cannot_connect', 'The replica does not answer');
}

/** Whether a write that has met the problem may have taken effect. */
export function isUnknown({ code }: Problem): boolean {
  return ['outcome_unknown', 'cannot_connect', 'storage_failed', 'unexpected_response'].includes(code);
}

/** Parses a problem document. Other text, such as a proxy's error page, is described by its status. */
export function parseProblem(text: string, status: number): Problem {
  try {
    const document = JSON.parse(text) as { status?: number; code?: string; detail?: string };
    if (document.code !== undefined)
      return new Problem(document.status ?? status, document.code, document.detail ?? '');
  } catch {
    // The fallback below applies.
  }
  return new Problem(status, 'unexpected_response', `The server answered with status ${status}`);
}

export interface RequestOptions {
  /** The body, which is sent as JSON. */
  readonly body?: unknown;
  readonly signal?: AbortSignal;
  /** Replaces the viewer's credentials, to try others. */
  readonly authorization?: string;
}

/** Sends a request, and throws a Problem unless it succeeds. `path` is relative, so the page works below a prefix. */
async function send(method: string, path: string, { body, signal, ...options }: RequestOptions): Promise<Response> {
  const credentials = options.authorization ?? authorization.value;
  const response = await fetch(path, {
    method,
    headers: {
      'x-requested-with': 'kvorum-ui',
      ...(credentials !== null && { authorization: credentials }),
      ...(body !== undefined && { 'content-type': 'application/json' }),
    },
    body: body === undefined ? null : JSON.stringify(body),
    signal: signal ?? null,
    cache: 'no-store',
    redirect: 'manual',
  });
  if (response.type === 'opaqueredirect') throw new Problem(307, 'redirected', 'Another replica serves this request');
  if (!response.ok) throw parseProblem(await response.text(), response.status);
  return response;
}

/** Sends a request and parses its JSON response. Rejects with a Problem. */
export async function request<Result>(method: string, path: string, options: RequestOptions = {}): Promise<Result> {
  try {
    return (await (await send(method, path, options)).json()) as Result;
  } catch (error) {
    throw toProblem(error);
  }
}

/**
 * Reads server-sent events until the stream breaks or `signal` aborts it, and resolves to the reason. EventSource
 * cannot be used, since it sends no Authorization header.
 */
export async function readEvents(
  path: string,
  signal: AbortSignal,
  onEvent: (event: EventSourceMessage) => void,
): Promise<Problem> {
  const own = new AbortController();
  let timer = setTimeout(() => own.abort(), SILENCE_MS_MAX);
  try {
    const { body } = await send('GET', path, { signal: AbortSignal.any([signal, own.signal]) });
    const reader = body?.pipeThrough(new TextDecoderStream()).getReader();
    const events: EventSourceMessage[] = [];
    const parser = createParser({ onEvent: (event) => void events.push(event) });
    for (let chunk = await reader?.read(); chunk?.done === false; chunk = await reader?.read()) {
      clearTimeout(timer);
      timer = setTimeout(() => own.abort(), SILENCE_MS_MAX);
      parser.feed(chunk.value);
      for (const event of events.splice(0)) {
        if (event.event === 'end') return parseProblem(event.data, 503);
        if (!signal.aborted) onEvent(event);
      }
    }
    return toProblem(null);
  } catch (error) {
    return toProblem(error);
  } finally {
    clearTimeout(timer);
    own.abort();
  }
}

/** Resolves after the pause before reconnection attempt `failures`: 250 ms at first, doubling up to 4 s. */
export function backOff(failures: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, Math.min(4000, 250 * 2 ** failures)));
}
