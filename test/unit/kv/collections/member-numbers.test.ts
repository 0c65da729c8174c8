import { Buffer } from 'node:buffer';
import t from 'tap';
import { MemberNumbers } from '../../../../src/kv/collections/member-identity.js';
import { UNMETERED } from '../../../../src/kv/collections/meter.js';

t.test('members of any length get numbers in the order of their arrival, also beyond the first table', async (t) => {
  const long = [256, 257, 20_000].flatMap((length) => ['a', 'b'].map((last) => last.padStart(length, 'x')));
  const members = ['', ...long, ...Array.from({ length: 2 ** 18 + 10 }, (_, at) => String(at))];
  const numbers = new MemberNumbers(UNMETERED);
  for (const pass of ['new', 'known']) {
    const firstWrong = members.findIndex((member, at) => numbers.numberOf(Buffer.from(member)) !== at);
    t.strictSame([firstWrong, numbers.size], [-1, members.length], pass);
  }
});
