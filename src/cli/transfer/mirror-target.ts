import { KvorumError } from '../../base/errors/error.js';
import type { KeyString } from '../../kv/types.js';

/** A put or a delete of a key. */
export interface MirroredKey {
  readonly key: KeyString;
  readonly revision: number;
  /** Null: it was deleted. */
  readonly value: Uint8Array | null;
  readonly expiresAtMs: number | null;
}

export interface TargetOptions {
  readonly url: string;
  /** `<cluster>/<keyspace>`: a target belongs to one keyspace of one cluster. */
  readonly source: string;
  /** How long the server may stay silent before the connection counts as broken. */
  readonly silenceMs: number;
  /** Closes the connections, which ends every call. */
  readonly signal: AbortSignal;
  /** A line for the operator. */
  readonly onNotice: (text: string) => void;
  /** The target cannot hold this key, and goes on without it. */
  readonly onLeftOut: (key: KeyString, reason: string) => void;
}

/**
 * Where a keyspace is mirrored to. It stores the position in one transaction with the data, so each change is there once, wherever the
 * mirror is cut off. Every method but `open` throws `mirror_target_changed` when the target no longer holds what the mirror wrote.
 */
export interface MirrorTarget {
  /** For messages, without a password. */
  readonly name: string;
  /** Connects, and returns the stored position; null: the target needs a full copy. Throws `busy` while another mirror writes to it. */
  open(): Promise<string | null>;
  /** Makes the target equal to the result of applying `pages` to nothing, and returns its number of keys. `position` is called after the last page. */
  replace(pages: AsyncIterable<readonly MirroredKey[]>, position: () => string): Promise<number>;
  apply(changes: readonly MirroredKey[], position: string): Promise<void>;
  /** Looks for changes that others have made. It may run beside `apply`. */
  check(): Promise<void>;
  close(): void;
}

/** The last of several changes of a key. */
export function lastOfEach(changes: readonly MirroredKey[]): readonly MirroredKey[] {
  return [...new Map(changes.map((change) => [change.key, change])).values()];
}

export function targetChanged(detail: string): KvorumError {
  return new KvorumError('mirror_target_changed', detail);
}
