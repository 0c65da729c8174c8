/** Control, bidirectional and invisible characters. Joiners are kept, because some scripts and emoji need them. */
const HIDDEN =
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

/** Serializes a value as JSON that is safe for a terminal: hidden characters become `\u` escapes, which parse the same. */
export function visibleJson(value: unknown, indent?: number): string {
  // JSON.stringify escapes the newlines within strings, so those that remain are its own.
  return JSON.stringify(value, null, indent).replaceAll(HIDDEN, (char) =>
    char === '\n' ? char : `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}
