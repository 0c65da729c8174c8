import t from 'tap';
import { withAbsoluteExpiry } from '../../../../src/transfer/import/applier/absolute-expiry.js';

function rewritten(line: string): string {
  const [name = '', ...words] = line.split(' ');
  const args = words.map((word) => Buffer.from(word));
  return withAbsoluteExpiry(name, args, 1000).flat().join(' ');
}

t.test('every form of an expiry becomes absolute', async (t) => {
  for (const [line, expected] of Object.entries({
    'expire k 2 GT': 'pexpireat k 3000',
    'pexpire k 2': 'pexpireat k 1002',
    'expireat k -5': 'pexpireat k 1',
    'pexpireat k 49999': 'pexpireat k 49999',
    'expireat k 50': 'pexpireat k 50000',
    'setex k 2 v': 'set k v PXAT 3000',
    'psetex k 2 v': 'set k v PXAT 1002',
    'set k ex NX EX 2': 'set k ex NX PXAT 3000',
    'set k v IFEQ ex PX 2': 'set k v IFEQ ex PXAT 1002',
    'getex k EXAT 2': 'getex k PXAT 2000',
    'msetex 2 a ex b px EX 2': 'msetex 2 a ex b px PXAT 3000',
    'restore k 2 dump': 'restore k 1002 dump ABSTTL',
    'restore k 2 dump ABSTTL': 'restore k 2 dump ABSTTL',
    'hexpire h 90 GT FIELDS 1 f': 'hpexpireat h 91000 GT FIELDS 1 f',
    'hsetex h PXAT 90000 FIELDS 1 f v': 'hsetex h PXAT 90000 FIELDS 1 f v',
  }))
    t.equal(rewritten(line), expected, line);
  for (const line of ['set ex 2', 'set k v KEEPTTL', 'restore k 0 dump', 'hsetex h FIELDS 1 ex 2', 'rpush k a ex 2'])
    t.equal(rewritten(line), line);
});
