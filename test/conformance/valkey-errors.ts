/** The errors of the library `redis` that Valkey has reworded. Kvorum has the wording of Redis 7.4. */
const REWORDED: ReadonlyMap<string, string> = new Map([
  [
    'ERR Wrong number of args calling Redis command from script',
    'ERR Wrong number of args calling command from script',
  ],
  ['ERR This Redis command is not allowed from script', 'ERR This Valkey command is not allowed from script'],
  [
    'ERR Please specify at least one argument for this redis lib call',
    'ERR Please specify at least one argument for this call',
  ],
  [
    'ERR Lua redis lib command arguments must be strings or integers',
    'ERR Command arguments must be strings or integers',
  ],
  ['ERR Unknown Redis command called from script', 'ERR Unknown command called from script'],
  ['ERR redis.log() requires', 'ERR server.log() requires'],
  ['ERR redis.set_repl() requires', 'ERR server.set_repl() requires'],
  ['ERR redis.setresp() requires one argument.', 'ERR server.setresp() requires one argument.'],
  ['ERR Invalid command passed to redis.acl_check_cmd()', 'ERR Invalid command passed to server.acl_check_cmd()'],
]);

/** Gives the errors in a reply of Valkey the wording of Redis, and their strings the new length. */
export function inRedisWording(reply: string): string {
  const reword = (text: string): string =>
    [...REWORDED].reduce((it, [redis, valkey]) => it.replace(valkey, redis), text);
  const strings = reply.replaceAll(
    /\$\d+\r\n(ERR [^\r]*)\r\n/g,
    (_, text: string) => `$${reword(text).length}\r\n${reword(text)}\r\n`,
  );
  return reword(strings);
}
