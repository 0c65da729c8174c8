import { HIDDEN } from '../../base/visible.js';

export { visible } from '../../base/visible.js';

/** Serializes a value as JSON that is safe for a terminal: hidden characters become `\u` escapes, which parse the same. */
export function visibleJson(value: unknown, indent?: number): string {
  // JSON.stringify escapes the newlines within strings, so those that remain are its own.
  return JSON.stringify(value, null, indent).replaceAll(HIDDEN, (char) =>
    char === '\n' ? char : `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}
