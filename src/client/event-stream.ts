/** A server-sent event (HTML, section 9.2). */
export interface StreamEvent {
  /** The event type; `message` by default. */
  readonly name: string;
  /** The event id; null if the event has none and the previous one still applies. */
  readonly id: string | null;
  readonly data: string;
}

/** An incremental parser of server-sent events. */
export class EventParser {
  #rest = '';
  #name = '';
  #id: string | null = null;
  #data: string | null = null;

  /** Consumes a chunk, and returns the events that it completes. */
  push(chunk: string): readonly StreamEvent[] {
    const events: StreamEvent[] = [];
    const text = this.#rest + chunk;
    let start = 0;
    // The buffered remainder has no line break, so the search starts after it.
    for (let end = text.indexOf('\n', this.#rest.length); end >= 0; end = text.indexOf('\n', start)) {
      const event = this.#line(text.slice(start, text[end - 1] === '\r' && end > start ? end - 1 : end));
      if (event !== null) events.push(event);
      start = end + 1;
    }
    this.#rest = text.slice(start);
    return events;
  }

  #line(line: string): StreamEvent | null {
    if (line === '') return this.#complete();
    const colon = line.indexOf(':');
    const field = colon < 0 ? line : line.slice(0, colon);
    const value = colon < 0 ? '' : line.slice(line[colon + 1] === ' ' ? colon + 2 : colon + 1);
    if (field === 'data') this.#data = this.#data === null ? value : `${this.#data}\n${value}`;
    else if (field === 'event') this.#name = value;
    else if (field === 'id') this.#id = value;
    return null;
  }

  #complete(): StreamEvent | null {
    const event = this.#data === null ? null : { name: this.#name || 'message', id: this.#id, data: this.#data };
    this.#name = '';
    this.#id = null;
    this.#data = null;
    return event;
  }
}
