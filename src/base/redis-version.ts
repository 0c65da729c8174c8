/**
 * The version of Redis that Kvorum reports: the highest one whose commands are all offered or refused by name. Clients
 * choose their commands by it, so it rises with the feature level that brings those commands.
 */
export function redisVersionAt(level: number): string {
  return level >= 3 ? '7.4.0' : '7.0.15';
}
