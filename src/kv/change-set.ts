/**
 * A change set holds the records that consecutive commands have written in the leader's run (command.proto,
 * Command.change_set). Applying it runs no command and reads no element. Numbers are varints, and `bytes` has a length first:
 *
 *     uses time | elements | keys | events | commands           each of the four lists has a count first
 *     element    key bytes | 0 for a deletion, or the value's length + 1 | value
 *     key        key bytes | header bytes                       empty unless the key ends as a collection
 *     event      class letter | name bytes
 *     command    changes | notices                              no notices follow an empty list of changes
 *     change     key index | kind | version | [expiry] | value bytes           only the first two for a deletion
 *     notice     event index | key index
 *
 * A queue rewrites the same headers and tree nodes in every command, so the set has only their last versions. A command's
 * change to a collection has the summary that watches show (collections/header.ts).
 */
import { latin1Slice } from '../../native-like/bytes/index.js';
import type { Revision } from '../base/brand.js';
import { ByteReader } from './byte-reader.js';
import { copyBytes } from './byte-writer.js';
import type { ElementChanges } from './collections/elements.js';
import { VIEW_BYTES_MAX } from './collections/record-slabs.js';
import { DecodeError } from './decode-error.js';
import { recentString } from './recent-strings.js';
import { COLLECTION_TYPES, type Item, type KeyEvent, type KeyNotice, type KeyString } from './types.js';

/** The low bits of a change's kind. A collection adds the position of its type in COLLECTION_TYPES to `collection`. */
export const KIND = { deleted: 0, string: 1, rawString: 2, collection: 3 } as const;
/** The flags of a change's kind. A key that the command has not created keeps its creation revision. */
export const FLAG = { created: 0x10, expires: 0x20 } as const;
const KIND_MASK = 0x0f;
/** Short strings share blocks. The history keeps each string, and an array for each would slow the garbage collector. */
const BLOCK = { bytes: 1024, valueBytesMax: 128 } as const;

type OwnItem = { -readonly [Field in keyof Item]: Item[Field] };

/** The receiver of one change; null is a deletion. A collection has only its summary. */
export type OnChange = (item: Item | null, key: KeyString) => void;

/** Reads a change set command by command, and keeps the last item of each key. Throws DecodeError. */
export class ChangeSetReader {
  /** True if the commands may have read the entry's time, which is then part of the state. */
  readonly usesTime: boolean;
  readonly elements: ElementChanges;
  /** The keys that the commands change. */
  readonly keys: KeyString[] = [];
  readonly commandCount: number;
  /** The number of changes that have been read. */
  changeCount = 0;
  readonly #reader: ByteReader;
  /** The start and the end of each key's last header. */
  readonly #headers: number[] = [];
  readonly #events: KeyEvent[] = [];
  readonly #items: (OwnItem | null | undefined)[] = [];
  readonly #createRevisions: number[] = [];
  #block: Uint8Array | null = null;
  #blockUsed = 0;

  constructor(source: Uint8Array, start: number, end: number) {
    const reader = (this.#reader = new ByteReader(source, start, end));
    this.usesTime = reader.byte() !== 0;
    const elements = new Map<string, Uint8Array | null>();
    for (let left = reader.varint(); left > 0; left--) {
      const key = latin1Slice(source, reader.take(reader.varint()), reader.at);
      const length = reader.varint();
      elements.set(key, length === 0 ? null : this.#record(reader.take(length - 1), reader.at));
    }
    this.elements = elements;
    for (let left = reader.varint(); left > 0; left--) {
      this.keys.push(latin1Slice(source, reader.take(reader.varint()), reader.at));
      this.#headers.push(reader.take(reader.varint()), reader.at);
      this.#items.push(undefined);
      this.#createRevisions.push(0);
    }
    for (let left = reader.varint(); left > 0; left--) {
      const type = String.fromCharCode(reader.byte());
      this.#events.push({ type, name: recentString(source, reader.take(reader.varint()), reader.at) });
    }
    this.commandCount = reader.varint();
    if (this.commandCount === 0 || this.commandCount > end - reader.at) throw new DecodeError('a count of commands');
  }

  /** The state copies a short record at the end of the entry. A long one is copied here, so that none pins the entry. */
  #record(start: number, end: number): Uint8Array {
    const { buffer, byteOffset } = this.#reader.source;
    const view = new Uint8Array(buffer, byteOffset + start, end - start);
    return view.length > VIEW_BYTES_MAX ? view.slice() : view;
  }

  /** Sets the creation revision that the key at `index` has before the first command; 0 if it is absent. */
  setCreateRevision(index: number, revision: number): void {
    this.#createRevisions[index] = revision;
  }

  /** Reads the changes of the next command, which get `revision`. If there are any, `readNotices` must follow. */
  readChanges(revision: Revision, onChange: OnChange | undefined): boolean {
    const reader = this.#reader;
    const count = reader.varint();
    for (let left = count; left > 0; left--) {
      const index = reader.varint();
      const key = this.#keyAt(index);
      const item = this.#readItem(this.#createRevisions[index] as number, revision);
      this.#items[index] = item;
      this.#createRevisions[index] = item === null ? 0 : item.createRevision;
      onChange?.(item, key);
    }
    this.changeCount += count;
    return count > 0;
  }

  #keyAt(index: number): KeyString {
    const key = this.keys[index];
    if (key === undefined || key === '') throw new DecodeError('a change of an unknown key');
    return key;
  }

  #readItem(createdBefore: number, modRevision: Revision): OwnItem | null {
    const reader = this.#reader;
    const flags = reader.byte();
    const kind = flags & KIND_MASK;
    if (kind === KIND.deleted) return null;
    const createRevision =
      (flags & FLAG.created) !== 0 || createdBefore === 0 ? modRevision : (createdBefore as Revision);
    const version = reader.varint();
    const expiresAtMs = (flags & FLAG.expires) === 0 ? 0 : reader.varint();
    const type = kind < KIND.collection ? null : COLLECTION_TYPES[kind - KIND.collection];
    if (type === undefined || version === 0) throw new DecodeError('an unknown kind of change');
    let start = reader.take(reader.varint());
    let { at: end, source } = reader;
    if (type === null) {
      // The history charges a string for its own bytes, so a string must not pin the entry. A short string pins its block.
      const length = end - start;
      const isShort = length <= BLOCK.valueBytesMax;
      source = isShort ? this.#blockFor(length) : new Uint8Array(length);
      end = copyBytes(source, isShort ? this.#blockUsed : 0, reader.source, start, end);
      start = end - length;
      if (isShort) this.#blockUsed = end;
    }
    const item: OwnItem =
      expiresAtMs === 0
        ? { source, start, end, createRevision, modRevision, version }
        : { source, start, end, createRevision, modRevision, version, expiresAtMs };
    if (kind === KIND.rawString) item.isRaw = true;
    else if (type !== null) item.type = type;
    return item;
  }

  /** Returns a block with `length` free bytes from `#blockUsed` on. A new block is no larger than the unread part of the set. */
  #blockFor(length: number): Uint8Array {
    if (this.#block !== null && this.#blockUsed + length <= this.#block.length) return this.#block;
    this.#blockUsed = 0;
    return (this.#block = new Uint8Array(Math.min(BLOCK.bytes, length + this.#reader.end - this.#reader.at)));
  }

  /** Reads the keyspace events of the command whose changes were read last; null unless they are wanted. */
  readNotices(areWanted: boolean): KeyNotice[] | null {
    const reader = this.#reader;
    const notices: KeyNotice[] | null = areWanted ? [] : null;
    for (let left = reader.varint(); left > 0; left--) {
      const event = this.#events[reader.varint()];
      const key = this.#keyAt(reader.varint());
      if (event === undefined) throw new DecodeError('an unknown keyspace event');
      notices?.push([event, key]);
    }
    return notices;
  }

  /** The item that the key at `index` has after the last command. Called once, when all commands are read. */
  takeLastItem(index: number): Item | null {
    const item = this.#items[index];
    if (item === undefined) throw new DecodeError('a key without a change');
    if (item?.type === undefined) return item;
    item.source = this.#record(this.#headers[2 * index] as number, this.#headers[2 * index + 1] as number);
    item.start = 0;
    item.end = item.source.length;
    if (item.end === 0) throw new DecodeError('a collection without a header');
    return item;
  }
}

/** One command's change to a key. The revisions of its item are not those of the group. */
export interface KeyChange {
  readonly key: KeyString;
  readonly item: Item | null;
}

function checkSummary({ end, source, start }: Item): void {
  const summary = new ByteReader(source, start, end);
  summary.varint();
  summary.varint();
}

/** Lists the changes of each command of an unread set, for tools. */
export function changesOf(set: ChangeSetReader): KeyChange[][] {
  return Array.from({ length: set.commandCount }, () => {
    const changes: KeyChange[] = [];
    if (set.readChanges(1 as Revision, (item, key) => changes.push({ key, item }))) set.readNotices(false);
    for (const { item } of changes) if (item?.type !== undefined) checkSummary(item);
    return changes;
  });
}
