import { withoutTermId } from '../log/term-starts.js';

/** How an epoch began, as recorded in the payload of its first entry, before the term id. */
export interface EpochHeader {
  /** True if the epoch was forced with too few promises, so that acknowledged writes may be missing. */
  readonly lossPossible: boolean;
  /** The write quorum that an operator forced from this entry on; null keeps the previous one. */
  readonly writeQuorum: number | null;
}

const ORDINARY: EpochHeader = { lossPossible: false, writeQuorum: null };

/** Encodes an epoch header: usually empty, else a byte for `lossPossible` and an optional byte for the write quorum. */
export function encodeEpochHeader({ lossPossible, writeQuorum }: EpochHeader): Uint8Array {
  const flag = lossPossible ? 1 : 0;
  if (writeQuorum !== null) return Uint8Array.of(flag, writeQuorum);
  return lossPossible ? Uint8Array.of(flag) : new Uint8Array(0);
}

/** Decodes the payload of an epoch's first entry; null if it is invalid. */
export function decodeEpochHeader(payload: Uint8Array, followers: number): EpochHeader | null {
  const header = withoutTermId(payload);
  const [flag, writeQuorum] = header;
  if (flag === undefined) return ORDINARY;
  if (flag > 1 || header.length > 2) return null;
  if (writeQuorum === undefined) return flag === 1 ? { lossPossible: true, writeQuorum: null } : null;
  return writeQuorum <= followers ? { lossPossible: flag === 1, writeQuorum } : null;
}

/** The epoch header recorded in an already validated entry; the ordinary one for any entry but a no-op. */
export function epochHeaderOf({ kind, payload }: { readonly kind: string; readonly payload: Uint8Array }): EpochHeader {
  return (kind === 'noop' ? decodeEpochHeader(payload, payload[1] ?? 0) : null) ?? ORDINARY;
}
