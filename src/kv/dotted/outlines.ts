/** Tells who has written which keys in a batch of a leaderless group, without applying it. */
import { latin1Slice } from '../../../native-like/bytes/index.js';
import type { Author } from '../../base/author.js';
import { AuthorReader } from '../batch-authors.js';
import { BatchReader } from '../batch-reader.js';
import { uncompressBatch } from '../compressed-batch.js';
import { isObservable } from '../merged/apply.js';
import { EffectReader, isMergeBatch } from '../merged/effects.js';
import type { KeyString } from '../types.js';

export interface CommandOutline {
  readonly author: Author | undefined;
  readonly keys: readonly KeyString[];
}

/** Yields one outline for each command. Throws DecodeError. */
export function outlinesOf(payload: Uint8Array): Generator<CommandOutline, void, undefined> {
  return isMergeBatch(payload) ? outlinesOfMerge(payload) : outlinesOfPlain(uncompressBatch(payload));
}

function* outlinesOfPlain(batch: Uint8Array): Generator<CommandOutline, void, undefined> {
  const [reader, authors] = [new BatchReader(batch), new AuthorReader(batch)];
  for (let form = reader.next(); form !== 'end'; form = reader.next()) {
    const keys =
      form === 'put'
        ? [latin1Slice(reader.source, reader.keyStart, reader.keyEnd)]
        : reader.decode().operations.map(({ key }) => key);
    yield { author: authors.next(), keys };
  }
}

function* outlinesOfMerge(payload: Uint8Array): Generator<CommandOutline, void, undefined> {
  for (const reader = new EffectReader(payload); !reader.done;) {
    const keys = new Set<KeyString>();
    for (let effect = reader.next(); effect !== null; effect = reader.next()) {
      if (effect.kind === 'settle' || effect.kind === 'event' || effect.kind === 'announce') continue;
      if (effect.kind === 'dropItem' || isObservable(effect)) keys.add(effect.key);
    }
    yield { author: reader.author, keys: [...keys] };
  }
}
