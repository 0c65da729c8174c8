import type { Prng } from '../../../../src/base/prng.js';

/** `K` is a key, `M` a member, `N` a number, and `L` a value that unpacks its collection, or a large string. */
const LINES = {
  string:
    'incrby K N|incrby K N|incrbyfloat K N.1|set K N|set K N px N00|set K N keepttl|getex K persist|set K x|set K L',
  hash: 'hincrby K M N|hincrby K M N|hset K M N M N|hset K M L|hdel K M|hincrbyfloat K M 0.N',
  set: 'sadd K M M|sadd K L|srem K M|sunionstore K K K',
  zset: 'zincrby K N.3 M|zincrby K N M|zadd K N M N L|zrem K M|zremrangebyrank K 0 0|zadd K inf M|zadd K nx N M N L|zadd K gt N M',
  sketch: 'pfadd K NN NN|pfmerge K K',
};
const GENERIC =
  'del K|pexpire K N00|pexpire K N0|pexpireat K 1000N00|persist K|rename K K|copy K K replace|flushdb'.split('|');

export function commandsOf(prng: Prng) {
  const pick = <T>(list: readonly T[]) => list[prng.between(0, list.length - 1)] as T;
  const types = Object.values(LINES);
  const own = [pick(types), ...(prng.between(0, 2) === 0 ? [pick(types)] : [])].join('|').split('|');
  const words: Record<string, () => string> = {
    K: () => pick(['j', 'k', 'k']),
    M: () => pick(['x', 'y', 'z']),
    N: () => String(prng.between(1, 9)),
    L: () => 'l'.repeat(4200),
  };
  const call = () => pick(prng.between(0, 4) === 0 ? GENERIC : own).replaceAll(/[KMNL]/g, (it) => words[it]?.() ?? '');
  const some = (make: () => string) => Array.from({ length: pick([1, 1, 1, 2, 3]) }, make);
  return { pick, batch: () => some(() => some(call).join('; ')) };
}
