/** The file format of a recorded log, and the outcome that is pinned for each of its entries. */
import { createHash, type Hash } from 'node:crypto';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { brotliCompressSync, brotliDecompressSync, constants } from 'node:zlib';
import type { CommandResult, KvBase, KvStateMachine, ResultSink } from '../../../src/state-machine/index.js';
import { projectRoot } from '../../fixtures/project-root.js';

const DIRECTORY = join(projectRoot(), 'test/compat/pinned');
const EXTENSION = '.log.br';
const SHOWN_CHARS = 100;

export const NO_CHECKPOINT: KvBase = { get: () => undefined, has: () => false, range: () => [] };

export interface Outcome {
  /** The state digest after the entry. */
  readonly digest: string;
  /** The work units that the entry was charged. */
  readonly work: number;
  /** A hash of the results of the entry's commands, with their replies. */
  readonly results: string;
  /** The start of the replies as text, which explains a difference. */
  readonly shown: string;
}

export interface RecordedEntry {
  readonly payload: Uint8Array;
  readonly outcome: Outcome;
}

/** The entries of one group, from its empty state. */
export interface RecordedLog {
  readonly name: string;
  readonly level: number;
  readonly entries: readonly RecordedEntry[];
}

type Index = readonly (Omit<RecordedLog, 'entries'> & { readonly entries: readonly (readonly [number, Outcome])[] })[];

/** Writes a line of JSON with the sizes and outcomes, followed by the payloads. Returns the path. */
export function writeRecording(name: string, logs: readonly RecordedLog[]): string {
  const index: Index = logs.map((log) => ({
    ...log,
    entries: log.entries.map(({ outcome, payload }) => [payload.length, outcome]),
  }));
  const payloads = logs.flatMap(({ entries }) => entries.map(({ payload }) => payload));
  const content = Buffer.concat([Buffer.from(`${JSON.stringify(index)}\n`), ...payloads]);
  const path = join(DIRECTORY, name + EXTENSION);
  const params = { [constants.BROTLI_PARAM_QUALITY]: 9, [constants.BROTLI_PARAM_LGWIN]: 24 };
  writeFileSync(path, brotliCompressSync(content, { params }));
  return path;
}

/** The logs of all recordings. */
export function readRecordings(): readonly RecordedLog[] {
  const files = readdirSync(DIRECTORY).filter((file) => file.endsWith(EXTENSION));
  return files.flatMap((file) => {
    const content = brotliDecompressSync(readFileSync(join(DIRECTORY, file)));
    let at = content.indexOf('\n') + 1;
    return (JSON.parse(content.toString('utf8', 0, at)) as Index).map(({ entries, level, name }) => ({
      name: `${file.slice(0, -EXTENSION.length)}, level ${level}: ${name}`,
      level,
      entries: entries.map(([bytes, outcome]) => ({ payload: content.subarray(at, (at += bytes)), outcome })),
    }));
  });
}

/** Hashes and shows values without the encoders of the build, which are not part of the log format. */
export class Description {
  shown = '';
  readonly hash: Hash = createHash('sha256');
  #text = '';

  add(value: unknown): void {
    if (value instanceof Uint8Array) {
      const bytes = Buffer.from(value.buffer, value.byteOffset, value.length);
      this.#write(`$${bytes.toString('latin1')}/${bytes.length} `);
    } else if (typeof value === 'object' && value !== null) {
      this.#write(Array.isArray(value) ? '[' : `[${Object.keys(value).join()}: `);
      for (const part of Array.isArray(value) ? value : Object.values(value)) this.add(part);
      this.#write('] ');
    } else this.#write(`${Object.is(value, -0) ? '-0' : String(value)} `);
  }

  end(): Pick<Outcome, 'results' | 'shown'> {
    return { results: this.hash.update(this.#text).digest('hex').slice(0, 12), shown: this.shown };
  }

  #write(text: string): void {
    if (this.shown.length < SHOWN_CHARS) this.shown += text.slice(0, SHOWN_CHARS - this.shown.length);
    this.#text += text;
    if (this.#text.length < 65_536) return;
    this.hash.update(this.#text);
    this.#text = '';
  }
}

/** Applies an entry to a state machine of any build, as the replica does whose clients wait for the replies. */
export function applyEntry(
  machine: KvStateMachine,
  payload: Uint8Array,
  onResult?: (position: number, result: CommandResult) => void,
): Outcome {
  const description = new Description();
  const sink: ResultSink = {
    onPut: (_, created, revision) => description.add([created, revision]),
    onResult: (position, result) => {
      const { held, operations, replies, revision } = result;
      description.add([replies ?? operations.map(({ integer, status }) => [status, integer]), revision, held]);
      onResult?.(position, result);
    },
    onFailed: (_, error) => description.add(error.message),
  };
  const before = machine.work;
  machine.applyBatch(payload, sink);
  return { digest: machine.digest(), work: machine.work - before, ...description.end() };
}
