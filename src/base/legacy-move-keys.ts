/** The keys in which a MOVE keeps its state below feature level 5. Frozen. */
export const MOVE_KEYS_OF_05 = { record: 'kvorum:move:record:', value: 'kvorum:move:value:' } as const;

const MOVE_KEY = /^kvorum:move:(?:record|value):[\da-z]{1,10}\{[^}]+\}$/;

export function isMoveKeyOf05(key: string): boolean {
  return MOVE_KEY.test(key);
}
