import type { KeyString } from './types.js';

/** The first key after all keys with the prefix; null when there is none. */
export function afterPrefix(prefix: KeyString): KeyString | null {
  let last = prefix.length - 1;
  while (prefix[last] === '\xff') last--;
  return last < 0 ? null : prefix.slice(0, last) + String.fromCharCode(prefix.charCodeAt(last) + 1);
}
