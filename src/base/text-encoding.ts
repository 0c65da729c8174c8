/** The text of files that people write: UTF-8, or UTF-16 with a byte-order mark. */

/** The length of a byte-order mark of UTF-16. */
export const MARK_BYTES = 2;
const MARKS: Readonly<Record<string, string>> = { '255,254': 'utf-16le', '254,255': 'utf-16be' };

export const NOT_UTF8 = 'is not UTF-8; save the file as UTF-8';
export const HAS_ZEROS = 'has zero bytes, as UTF-16 without a byte-order mark does; save the file as UTF-8';
/** A secret is never trimmed, since its stored hash may include the space. */
export const OUTER_SPACE = 'the first line begins or ends with white space, which counts as part of the password';

/** The encoding that a file's byte-order mark declares. Windows PowerShell's `>` and Notepad's "Unicode" write UTF-16 with one. */
export function encodingOf(bytes: Uint8Array): string {
  return MARKS[bytes.subarray(0, MARK_BYTES).join()] ?? 'utf-8';
}

/**
 * The text of a file, without its byte-order mark. Invalid bytes become U+FFFD, since the comments of a topology or a
 * certificate may be in any encoding.
 */
export function decodeText(bytes: Uint8Array): string {
  return new TextDecoder(encodingOf(bytes)).decode(bytes);
}

/** Why a part of decoded text differs from what its author wrote; null if the decoding was exact. */
export function misreadingOf(text: string): string | null {
  if (text.includes('\0')) return HAS_ZEROS;
  return text.includes('\ufffd') ? NOT_UTF8 : null;
}

/** The password or token in a file: its first line. Throws if that line is in another encoding. */
export function secretIn(bytes: Uint8Array): string {
  const [secret = ''] = decodeText(bytes).split(/[\r\n]/, 1);
  const misreading = misreadingOf(secret);
  if (misreading !== null) throw new Error(`the first line ${misreading}`);
  return secret;
}
