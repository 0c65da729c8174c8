import t from 'tap';
import { FairQueue } from '../../../src/access/fair-queue.js';
import { isKvorumError } from '../../../src/base/errors/error.js';
import { accessWith, PASSWORD, USERS } from '../../fixtures/users.js';

const codeOf = (error: unknown): string => (isKvorumError(error) ? error.code : 'unexpected');

t.test('a flood delays other networks and other users by one check, and loses its own places', async (t) => {
  const queue = new FairQueue(1, 4);
  const started: string[] = [];
  const ask = (network: string, user: string): Promise<string> =>
    queue.run({ network, user }, async () => void started.push(`${network} ${user}`)).then(() => 'ran', codeOf);
  const flood = Array.from({ length: 6 }, () => ask('a', 'app'));
  t.strictSame(await Promise.all([ask('b', 'ann'), ask('a', 'bob')]), ['ran', 'ran']);
  t.strictSame(await Promise.all(flood), ['ran', 'ran', 'ran', 'busy', 'busy', 'busy']);
  t.strictSame(started, ['a app', 'a app', 'b ann', 'a bob', 'a app']);
});

t.test('wrong passwords are limited for each user and address', async (t) => {
  const access = accessWith({ users: USERS }, { clock: { monotonicMs: () => 0, wallMs: () => 0 } });
  const login = (name: string, password: string, address: string): Promise<unknown> =>
    Promise.resolve(access.byPassword(name, password, address)).then((found) => found?.user ?? 'wrong', codeOf);
  const flood = await Promise.all(Array.from({ length: 40 }, (_, at) => login('reader', `guess ${at}`, '10.0.0.1')));
  t.strictSame(flood, [...Array<string>(6).fill('wrong'), ...Array<string>(34).fill('rate_limited')]);
  t.equal(await login('reader', 'a later guess', '10.0.0.1'), 'rate_limited');
  t.equal(access.byPassword('reader', 'guess 0', '10.0.0.1'), null, 'a repeated one is not checked again');
  t.equal(await login('root', PASSWORD, '10.0.0.1'), 'root', 'another user from that address');
  t.equal(await login('reader', PASSWORD, '10.0.0.2'), 'reader', 'that user from another address');
});
