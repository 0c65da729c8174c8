/** The parts of advised commands that reach a Redis with the login of the running command. */
import { shellLine, shellWord } from '../../base/shell.js';
import { endpointOf, type RedisAddress } from './redis.js';

function given(flag: string, value: string | undefined): string[] {
  return value === undefined || value === '' ? [] : [flag, value];
}

/** The address and the options by which `kvorum` reaches a server, without the password. */
export function loginWords({ files = {}, url: { host, protocol, username } }: RedisAddress): string[] {
  const url = `${protocol}//${username === '' ? '' : `${username}@`}${host}`;
  return [
    url,
    ...given('--redis-password-file', files.redisPasswordFile),
    ...given('--redis-ca', files.redisCa),
    ...given('--redis-cert', files.redisCert),
    ...given('--redis-key', files.redisKey),
  ];
}

/** A redis-cli command for a server, on a line of its own and without the password. */
export function redisCliLine({ files = {}, url }: RedisAddress, command: readonly string[], env = process.env): string {
  const { host, port } = endpointOf(url);
  const file = files.redisPasswordFile === '-' ? undefined : files.redisPasswordFile;
  const asks = file === undefined && url.password !== '' && decodeURIComponent(url.password) !== env['REDISCLI_AUTH'];
  const words = [
    ['redis-cli', '-h', host, '-p', String(port)],
    url.protocol === 'rediss:' ? ['--tls', ...given('--cacert', files.redisCa ?? env['NODE_EXTRA_CA_CERTS'])] : [],
    given('--cert', files.redisCert),
    given('--key', files.redisKey),
    given('--user', decodeURIComponent(url.username)),
    asks ? ['--askpass'] : [],
    command,
  ];
  return `  ${file === undefined ? '' : `REDISCLI_AUTH="$(head -n 1 ${shellWord(file)})" `}${shellLine(words.flat())}`;
}
