import t from 'tap';
import { authorOf, EVICTION, isAuthorNamed, partsOf, withDeletion } from '../../../src/base/author.js';

t.test('an author has its user, and its name or else its address', async (t) => {
  t.strictSame(partsOf(authorOf('app', 'web', '10.0.0.7:5')), { user: 'app', client: 'web', address: null });
  t.strictSame(partsOf(authorOf(null, '', '10.0.0.7:5')), { user: null, client: null, address: '10.0.0.7:5' });
  t.strictSame(partsOf(null), { user: null, client: null, address: null });
  t.strictSame(partsOf(withDeletion(authorOf('app', 'web', ''), { startMs: 1 })), partsOf(authorOf('app', 'web', '')));
  t.not(authorOf(null, 'eviction', ''), EVICTION, 'no client passes for the cluster');
});

t.test('--by matches whole names, and an address with or without its port', async (t) => {
  const matching = (author: string | null, ...names: string[]): string[] =>
    names.filter((name) => isAuthorNamed(author, name));
  t.strictSame(matching(authorOf('app', 'deploy-42', ''), 'app', 'deploy-4', 'deploy-42', ''), ['app', 'deploy-42']);
  t.strictSame(matching(authorOf(null, '', '10.0.0.17:5'), '10.0.0.1', '10.0.0.17', '10.0.0.17:5', '10.0.0.17:6'), [
    '10.0.0.17',
    '10.0.0.17:5',
  ]);
  t.strictSame(matching(authorOf(null, '', '[::ffff:10.0.0.7]:5'), '10.0.0.7', '::1'), ['10.0.0.7']);
  t.strictSame(matching(authorOf(null, '', '[::1]:5'), '::1', '::'), ['::1']);
  t.strictSame(matching(null, 'unknown', ''), []);
  const long = 'n'.repeat(500);
  t.strictSame(matching(authorOf(null, long, ''), long), [long]);
});

t.test("an HTTP client's name is found in UTF-8 and in Latin-1", async (t) => {
  for (const name of ['büro', '東京', '東'.repeat(100)]) {
    const author = authorOf(null, Buffer.from(name).toString('latin1'), '');
    t.equal(partsOf(author).client, name.slice(0, 42));
    t.strictSame([isAuthorNamed(author, name), isAuthorNamed(author, name.slice(0, 1))], [true, false]);
  }
  t.ok(isAuthorNamed(authorOf(null, 'büro', ''), 'büro'));
});
