import { visibleJson } from './visible.js';

/** Writes one JSON document to stdout, indented, with a line end. */
export function printJson(value: unknown): void {
  process.stdout.write(`${visibleJson(value, 2)}\n`);
}

/** Streams a document like `printJson`'s, whose first member is a list that need not fit in memory. */
export class JsonListPrinter {
  readonly #name: string;
  #count = 0;

  constructor(name: string) {
    this.#name = name;
  }

  add(elements: readonly unknown[]): void {
    if (elements.length === 0) return;
    const texts = elements.map((element) => indent(visibleJson(element, 2)));
    process.stdout.write(`${this.#count === 0 ? `{\n  "${this.#name}": [\n` : ',\n'}${texts.join(',\n')}`);
    this.#count += elements.length;
  }

  /** Ends the list and writes the other members. */
  end(members: Readonly<Record<string, unknown>>): void {
    const list = this.#count === 0 ? `{\n  "${this.#name}": []` : '\n  ]';
    process.stdout.write(`${list},\n${visibleJson(members, 2).slice('{\n'.length)}\n`);
  }
}

/** Indents JSON text, which is safe because newlines within strings are escaped. */
function indent(json: string): string {
  return `    ${json.replaceAll('\n', '\n    ')}`;
}
