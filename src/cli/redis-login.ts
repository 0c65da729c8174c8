/** The password and the certificates for a Redis, which stay out of its address and so of the process list. */
import { createSecureContext } from 'node:tls';
import { Option, type Command } from 'commander';
import { KvorumError } from '../base/errors/error.js';
import { readPem } from './commands/client-command.js';
import { passwordIn } from './credentials.js';
import { shellLine, shellWord } from '../base/shell.js';
import { endpointOf, type RedisAddress, type RedisLoginFiles } from '../transfer/shared/redis.js';

const OPTIONS = [
  ['redisPasswordFile', '--redis-password-file', "file whose first line is Redis' password (default: REDISCLI_AUTH)"],
  ['redisCa', '--redis-ca', 'trusted certificate authorities (rediss)'],
  ['redisCert', '--redis-cert', 'client certificate for Redis'],
  ['redisKey', '--redis-key', 'private key of that certificate'],
] as const;

export function withRedisLoginOptions(command: Command): Command {
  for (const [, flag, text] of OPTIONS) command.addOption(new Option(`${flag} <file>`, text).helpGroup('Connection:'));
  return command;
}

/** Adds the login to an address. A password file overrides the address, which overrides REDISCLI_AUTH. Throws `usage`. */
export function withLogin(address: RedisAddress, files: RedisLoginFiles, env = process.env): RedisAddress {
  const { redisCa, redisCert, redisKey, redisPasswordFile } = files;
  const url = new URL(address.url);
  if (redisPasswordFile !== undefined) url.password = encodeURIComponent(passwordIn(redisPasswordFile));
  url.password ||= encodeURIComponent(url.searchParams.get('password') ?? env['REDISCLI_AUTH'] ?? '');
  if ((redisCert === undefined) !== (redisKey === undefined))
    throw new KvorumError('usage', '--redis-cert and --redis-key go together');
  if ((redisCa ?? redisCert) === undefined) return { ...address, url, files };
  if (url.protocol !== 'rediss:') throw new KvorumError('usage', 'Certificates need an address with rediss://');
  const tls = {
    ...(redisCa !== undefined && { ca: readPem('--redis-ca', redisCa) }),
    ...(redisCert !== undefined && { cert: readPem('--redis-cert', redisCert) }),
    ...(redisKey !== undefined && { key: readPem('--redis-key', redisKey) }),
  };
  try {
    createSecureContext(tls);
  } catch (cause) {
    throw new KvorumError('usage', `--redis-cert and --redis-key are no pair: ${(cause as Error).message}`, { cause });
  }
  return { ...address, url, files, tls };
}

function given(flag: string, value: string | undefined): string[] {
  return value === undefined || value === '' ? [] : [flag, value];
}

/** The address and the options by which `kvorum` reaches a server, without the password. */
export function loginWords({ files, url: { host, protocol, username } }: RedisAddress): string[] {
  const url = `${protocol}//${username === '' ? '' : `${username}@`}${host}`;
  return [url, ...OPTIONS.flatMap(([name, flag]) => given(flag, files?.[name]))];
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
