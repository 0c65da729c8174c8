/** The errors of the library `redis` that Valkey has reworded. Functions give Valkey's; scripts keep those of earlier releases. */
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
  ['ERR redis.setresp() requires one argument.', 'ERR server.setresp() requires one argument.'],
  ['ERR Invalid command passed to redis.acl_check_cmd()', 'ERR Invalid command passed to server.acl_check_cmd()'],
]);

export function asValkeyError(line: string): string {
  if (line.startsWith('ERR Unknown Redis command called from script')) return 'ERR Unknown command called from script';
  return REWORDED.get(line) ?? line;
}
