import { Buffer } from 'node:buffer';
import type { Subscribed } from '../../../engines/messages.js';
import { decodeChecked } from '../../../wire/checked.js';
import { messageType } from '../../../wire/protobuf.js';
import { WireError } from '../../../wire/wire-error.js';
import type { SubscribedName, SubscriptionKind } from './subscriptions.js';

export interface PublishedBody {
  readonly kind: 'channel' | 'shard';
  /** The channel name, one character per byte. */
  readonly channel: string;
  readonly payload: Uint8Array;
}

/** The place of a message in the log of a group (peer.proto). */
export interface MessagePosition {
  readonly group: string;
  readonly term: number;
  readonly index: number;
  readonly ordinal: number;
  readonly timeMs: number;
  readonly ageMs: number;
}

const BodyType = messageType('peer.PublishedBody');

/** The subscription kinds, indexed by their numbers in peer.proto. */
const KINDS: readonly SubscriptionKind[] = ['channel', 'pattern', 'shard'];

/** Encodes a published message, copying the payload. */
export function encodePublished({ channel, kind, payload }: PublishedBody, position?: MessagePosition): Uint8Array {
  const fields = {
    channel: Buffer.from(channel, 'latin1'),
    payload,
    shard: kind === 'shard',
    position: position ?? null,
  };
  return BodyType.encode(fields).finish();
}

/** Decodes a published message. Throws WireError. */
export function decodePublished(bytes: Uint8Array): PublishedBody & { readonly position?: MessagePosition } {
  const { channel, payload, position, shard } = decodeChecked(BodyType, bytes);
  const message = { kind: shard ? 'shard' : 'channel', channel: textOf(channel), payload } as const;
  return position === null ? message : { ...message, position };
}

export function encodeNames(names: readonly SubscribedName[]): Subscribed['names'] {
  return names.map(({ kind, name, subscribers }) => ({
    kind: KINDS.indexOf(kind),
    name: Buffer.from(name, 'latin1'),
    subscribers,
  }));
}

/** Decodes a peer's subscribed names. Throws WireError. */
export function decodeNames(names: Subscribed['names']): readonly SubscribedName[] {
  return names.map(({ kind: number, name, subscribers }) => {
    const kind = KINDS[number];
    if (kind === undefined) throw new WireError('out_of_range', `a subscription of kind ${number}`);
    return { kind, name: textOf(name), subscribers };
  });
}

export function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1');
}
