/** The password and the certificates for a Redis, which stay out of its address and so of the process list. */
import { createSecureContext } from 'node:tls';
import { Option, type Command } from 'commander';
import { KvorumError } from '../base/errors/error.js';
import { readPem } from './commands/client-command.js';
import { passwordIn } from './credentials.js';
import type { RedisAddress, RedisLoginFiles } from '../transfer/shared/redis.js';

const OPTIONS = [
  ['--redis-password-file', "file whose first line is Redis' password (default: REDISCLI_AUTH)"],
  ['--redis-ca', 'trusted certificate authorities (rediss)'],
  ['--redis-cert', 'client certificate for Redis'],
  ['--redis-key', 'private key of that certificate'],
] as const;

export function withRedisLoginOptions(command: Command): Command {
  for (const [flag, text] of OPTIONS) command.addOption(new Option(`${flag} <file>`, text).helpGroup('Connection:'));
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
