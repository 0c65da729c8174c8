import { KvorumError } from '../../base/errors/error.js';
import type { KeyString } from '../../kv/types.js';

/** A put or a delete of a key. */
export interface MirroredKey {
  readonly key: KeyString;
  readonly revision: number;
  /** The value; null for a delete. */
  readonly value: Uint8Array | null;
  readonly expiresAtMs: number | null;
}

export interface TargetOptions {
  readonly url: string;
  /** The source, `<cluster>/<keyspace>`. A target belongs to exactly one. */
  readonly source: string;
  /** How long the server may stay silent before the connection counts as broken. */
  readonly silenceMs: number;
  /** A signal that closes the connections, ending every call. */
  readonly signal: AbortSignal;
  /** Receives a message for the operator. */
  readonly onNotice: (text: string) => void;
  /** Reports a key that the target cannot hold and skips. */
  readonly onLeftOut: (key: KeyString, reason: string) => void;
}

/**
 * The destination of a mirror. It stores the position in the same transaction as the data, so each change is applied
 * exactly once wherever the mirror is interrupted. Every method but `open` throws `mirror_target_changed` if the target
 * no longer holds what the mirror wrote.
 */
export interface MirrorTarget {
  /** The target's name in messages, without a password. */
  readonly name: string;
  /** Connects, and returns the stored position; null: the target needs a full copy. Throws `busy` while another mirror writes to it. */
  open(): Promise<string | null>;
  /** Makes the target equal to the result of applying `pages` to nothing, and returns its number of keys. `position` is called after the last page. */
  replace(pages: AsyncIterable<readonly MirroredKey[]>, position: () => string): Promise<number>;
  apply(changes: readonly MirroredKey[], position: string): Promise<void>;
  /** Detects changes made by others. May run concurrently with `apply`. */
  check(): Promise<void>;
  close(): void;
}

/** Keeps only the last change of each key. */
export function lastOfEach(changes: readonly MirroredKey[]): readonly MirroredKey[] {
  return [...new Map(changes.map((change) => [change.key, change])).values()];
}

export function targetChanged(detail: string): KvorumError {
  return new KvorumError('mirror_target_changed', detail);
}
