import { varintSize } from '../../native-like/bytes/index.js';
import { assert } from '../base/assert.js';
import { ByteWriter } from './byte-writer.js';
import { FLAG, KIND } from './change-set.js';
import { collectionLength, PACKED, summarySize } from './collections/header.js';
import { BATCH, COMMAND, LEVEL_PREFIX } from './command-fields.js';
import type { CommandChanges } from './state.js';
import { COLLECTION_TYPES, type Item, type KeyEvent, type KeyNotice, type KeyString } from './types.js';

/** The staged items, element records and keyspace events of one command. */
export interface StagedChanges extends Pick<CommandChanges, 'changes' | 'elementChanges'> {
  readonly events: readonly KeyNotice[] | null;
}

function kindOf({ isRaw, type }: Item): number {
  if (type !== undefined) return KIND.collection + COLLECTION_TYPES.indexOf(type);
  return isRaw === true ? KIND.rawString : KIND.string;
}

function fieldBytes(length: number): number {
  return varintSize(length) + length;
}

/** Encodes a change set (change-set.ts). It retains only the last version of each record. */
export class ChangeSetWriter {
  readonly #commands = new ByteWriter();
  #commandCount = 0;
  #keys = new Map<KeyString, number>();
  /** The last item of each key if it is a collection, by the key's index. */
  #collections: (Item | null)[] = [];
  #elements = new Map<string, Uint8Array | null>();
  #events: KeyEvent[] = [];

  /** Adds a command that changes nothing. */
  addEmpty(): void {
    this.#commandCount++;
    this.#commands.varint(0);
  }

  /** Adds a command with changes. Returns false, and leaves the set unusable, if an event names an unchanged key. */
  add({ changes, elementChanges, events }: StagedChanges): boolean {
    const writer = this.#commands;
    this.#commandCount++;
    writer.varint(changes.size);
    changes.forEach(this.#addChange);
    if (elementChanges.size > 0) elementChanges.forEach(this.#addElement);
    writer.varint(events?.length ?? 0);
    for (const [event, key] of events ?? []) {
      const index = this.#keys.get(key);
      if (index === undefined) return false;
      writer.varint(this.#indexOf(event));
      writer.varint(index);
    }
    return true;
  }

  readonly #addElement = (value: Uint8Array | null, key: string): void => void this.#elements.set(key, value);

  readonly #addChange = (item: Item | null, key: KeyString): void => {
    const writer = this.#commands;
    let index = this.#keys.get(key);
    if (index === undefined) this.#keys.set(key, (index = this.#keys.size));
    this.#collections[index] = item?.type === undefined ? null : item;
    writer.varint(index);
    if (item === null) return writer.byte(KIND.deleted);
    // Members store the value whole, so their next flush replaces all pages, which later predicted versions would still need.
    item.pages?.load();
    const { createRevision, end, expiresAtMs, modRevision, source, start } = item;
    const flags = (createRevision === modRevision ? FLAG.created : 0) | (expiresAtMs === undefined ? 0 : FLAG.expires);
    writer.head(kindOf(item) | flags, item.version);
    if (expiresAtMs !== undefined) writer.varint(expiresAtMs);
    if (item.type === undefined) {
      writer.varint(end - start);
      writer.bytes(source, start, end);
    } else {
      writer.head(summarySize(item), PACKED);
      writer.varint(collectionLength(item));
      writer.byte(0);
    }
  };

  #indexOf(event: KeyEvent): number {
    const events = this.#events;
    for (let at = 0; at < events.length; at++) {
      const { name, type } = events[at] as KeyEvent;
      if (name === event.name && type === event.type) return at;
    }
    return events.push(event) - 1;
  }

  /** The encoded size of the set. */
  measure(): number {
    let bytes = 1 + varintSize(this.#elements.size) + varintSize(this.#keys.size) + varintSize(this.#events.length);
    this.#elements.forEach((value, { length }) => {
      bytes += fieldBytes(length) + (value === null ? 1 : varintSize(value.length + 1) + value.length);
    });
    this.#keys.forEach((index, { length }) => {
      const item = this.#collections[index] ?? null;
      bytes += fieldBytes(length) + fieldBytes(item === null ? 0 : item.end - item.start);
    });
    for (const { name } of this.#events) bytes += 1 + fieldBytes(name.length);
    return bytes + varintSize(this.#commandCount) + this.#commands.at;
  }

  /** Appends the set, of `bytes` as measured, to a Batch. */
  writeTo(writer: ByteWriter, bytes: number, level: number, usesTime: boolean): void {
    writer.head(BATCH.commands, LEVEL_PREFIX.length + 2 + fieldBytes(bytes));
    for (const byte of LEVEL_PREFIX) writer.byte(byte);
    writer.byte(level);
    writer.head(COMMAND.changeSet, bytes);
    const end = writer.at + bytes;
    writer.head(Number(usesTime), this.#elements.size);
    this.#elements.forEach((value, key) => {
      writer.varint(key.length);
      writer.text(key);
      writer.varint(value === null ? 0 : value.length + 1);
      if (value !== null) writer.bytes(value, 0, value.length);
    });
    writer.varint(this.#keys.size);
    this.#keys.forEach((index, key) => {
      const item = this.#collections[index] ?? null;
      writer.varint(key.length);
      writer.text(key);
      writer.varint(item === null ? 0 : item.end - item.start);
      if (item !== null) writer.bytes(item.source, item.start, item.end);
    });
    writer.varint(this.#events.length);
    for (const { name, type } of this.#events) {
      writer.head(type.charCodeAt(0), name.length);
      writer.text(name);
    }
    writer.varint(this.#commandCount);
    writer.bytes(this.#commands.buffer, 0, this.#commands.at);
    assert(writer.at === end, 'a change set has the measured size');
  }

  clear(): void {
    this.#commands.at = this.#commandCount = 0;
    // A tenured Map that is cleared retains all its former entries until a full collection.
    this.#keys = new Map();
    this.#elements = new Map();
    this.#collections = [];
    this.#events = [];
  }
}
