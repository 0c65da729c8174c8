import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { shellLine } from '../../../src/base/shell.js';
import { withLogin } from '../../../src/cli/redis-login.js';
import { loginWords, redisCliLine } from '../../../src/transfer/shared/redis-advice.js';
import { redisAddress } from '../../../src/transfer/shared/redis.js';
import { TestAuthority } from '../../fixtures/certificates.js';
import { testDirectory } from '../../fixtures/test-directory.js';

t.test('a password comes from the file, the address or the environment, and is never printed', async (t) => {
  const [redisPasswordFile, env] = [join(testDirectory(t), 'password'), { REDISCLI_AUTH: 'e%41@' }];
  writeFileSync(redisPasswordFile, 'f/#\r\n');
  for (const [url, files, password, line] of [
    ['redis://u@h', {}, 'e%41@', /^ {2}redis-cli -h h -p 6379 --user u PING$/],
    ['redis://u:a@h', {}, 'a', /^ {2}redis-cli -h h -p 6379 --user u --askpass PING$/],
    [
      'redis://u:a@h',
      { redisPasswordFile },
      'f/#',
      /^ {2}REDISCLI_AUTH="\$\(head .*password'?\)" redis-cli .* u PING$/,
    ],
  ] as const) {
    const address = withLogin(redisAddress(url), files, env);
    t.equal(decodeURIComponent(address.url.password), password);
    t.equal(loginWords(address)[0], 'redis://u@h');
    t.matchStrict(redisCliLine(address, ['PING'], env), line);
  }
});

t.test('a client certificate needs its key, and TLS', async (t) => {
  const authority = new TestAuthority(testDirectory(t));
  const { cert: redisCert, key: redisKey } = authority.files('one');
  for (const [url, files, message] of [
    ['rediss://h', { redisCert }, /go together/],
    ['rediss://h', { redisCert, redisKey: authority.files('other').key }, /no pair/],
    ['redis://h', { redisCert, redisKey }, /rediss/],
  ] as const)
    t.throws(() => withLogin(redisAddress(url), files), { code: /^usage$/, message });
});

t.test('a shell reads the words of an advised command unchanged', async (t) => {
  const words = ['*', "it's", '$HOME', 'a b', '', '[::1]:1', '~'];
  t.equal(String(execFileSync('sh', ['-c', shellLine(['printf', '%s|', ...words])])), `${words.join('|')}|`);
});
