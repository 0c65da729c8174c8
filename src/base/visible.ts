import { Buffer } from 'node:buffer';

/** Control, bidirectional and invisible characters. Joiners are kept, because some scripts and emoji need them. */
export const HIDDEN =
  // oxlint-disable-next-line no-control-regex -- control characters are what is looked for
  /[\u0000-\u001f\u007f-\u009f\u00ad\u061c\u200b\u200e\u200f\u2028-\u202e\u2060-\u206f\ufeff\ufff9-\ufffb]/g;

/** Escapes untrusted text for one terminal line: `\x1b` for an escape character, and so on. */
export function visible(text: string): string {
  return text.replaceAll(HIDDEN, (char) => {
    const code = char.charCodeAt(0);
    if (char === '\n') return '\\n';
    if (char === '\t') return '\\t';
    return code < 0x100 ? `\\x${code.toString(16).padStart(2, '0')}` : `\\u${code.toString(16).padStart(4, '0')}`;
  });
}

const SHOWN_CHARACTERS = 80;

/** A key as text of a message: shortened, and without control characters. */
export function shownKey(key: string): string {
  const text = Buffer.from(key, 'latin1').toString();
  if (text === '') return '""';
  return visible(text.length > SHOWN_CHARACTERS ? `${text.slice(0, SHOWN_CHARACTERS)}…` : text);
}
