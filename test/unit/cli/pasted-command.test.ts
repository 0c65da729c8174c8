import { execFileSync } from 'node:child_process';
import { Command } from 'commander';
import t from 'tap';
import { replicaId } from '../../../src/base/brand.js';
import { shellLine } from '../../../src/base/shell.js';
import { visible } from '../../../src/base/visible.js';
import { addPrefixOptions } from '../../../src/cli/key-prefix.js';
import { connectedText, pastedLine } from '../../../src/cli/pasted-command.js';
import { createProgram } from '../../../src/cli/program.js';
import { adviceOnClaim } from '../../../src/replica/control/admission/claims.js';
import { unsentWritesObstacle } from '../../../src/replica/control/repair/only-copies.js';
import { quorumRemedy } from '../../../src/replica/groups/semisync/refusals.js';

/** The command `inner` of a program that has parsed these arguments. */
async function parsed(args: readonly string[]): Promise<Command> {
  const inner = addPrefixOptions(new Command('inner').argument('[target]')).action(() => undefined);
  const load = async (): Promise<Command> => new Command('archive').addCommand(inner);
  await (await createProgram(args, { archive: { group: '', load } })).parseAsync(args, { from: 'user' });
  return inner;
}

/** The arguments that `kvorum` gets from a line which a terminal has shown, after the value of AWS_ENDPOINT_URL. */
function pasted(line: string): string[] {
  const script = `kvorum() { printf '%s\\0' "$AWS_ENDPOINT_URL" "$@"; }\n${visible(line)}`;
  return String(execFileSync('bash', ['--norc', '-c', script], { env: {} }))
    .split('\0')
    .slice(0, -1);
}

t.test('a pasted command has the same prefix and target, whatever their bytes', async (t) => {
  const command = await parsed(['archive', 'inner']);
  const all = String.fromCharCode(...Array.from({ length: 256 }, (_, byte) => byte));
  const texts = ['price:', '-x', "it's $HOME!", '100%', 'a`b', '\\x1f', 'größe', 'a\u202eb', '\ufffd'];
  const target = "/srv/it's\n\x1b\\n\u202e `x`";
  for (const prefix of [all, 'cart\x1f', '\xff', ...texts.map((text) => Buffer.from(text).toString('latin1'))]) {
    const again = await parsed(pasted(pastedLine(command, ['archive', 'inner', target], prefix)).slice(1));
    t.strictSame([again.opts()['prefix'], again.args], [prefix, [target]]);
  }
});

t.test('an advised command has the connection of the cluster and of the bucket, without secrets', async (t) => {
  const variables = { AWS_ENDPOINT_URL: 'http://minio:9000', AWS_SECRET_ACCESS_KEY: 'secret', KVORUM_CA: 'my ca.crt' };
  Object.assign(process.env, variables);
  const command = await parsed(['archive', 'inner', '--node', 'https://ann:secret@db:8101', '--token', 'secret']);
  const connection = ['--node', 'https://db:8101', '--ca', 'my ca.crt'];
  const advised = [
    ['restore', 's3://bucket/a`b', '--rewind'],
    ['keyspace', 'reopen'],
  ].map((words) => shellLine(['kvorum', ...words]));
  const text = connectedText(command, `Run \`${advised[0]}\`; or \`${advised[1]}\`; or \`kvorum start\``);
  const [rewind = '', reopen = '', start] = text.slice('Run `'.length, -1).split('`; or `');
  t.strictSame(pasted(rewind), ['http://minio:9000', 'restore', 's3://bucket/a`b', '--rewind', ...connection]);
  t.strictSame(pasted(reopen), ['', 'keyspace', 'reopen', ...connection]);
  t.equal(start, 'kvorum start');
  t.notMatch(text, /secret/);
});

t.test('a remedy without backticks gets the connection, and prose about a command stays as it is', async (t) => {
  Reflect.deleteProperty(process.env, 'KVORUM_CA');
  const command = await parsed(['archive', 'inner', '--node', 'db:8101']);
  const [n3, directory] = [replicaId('n3'), 'a'.repeat(32)];
  const remedies = [
    adviceOnClaim(n3, directory, true),
    unsentWritesObstacle(n3, directory, ['likes']) ?? '',
    quorumRemedy({ reachable: 1 }, n3, 'orders.2'),
    quorumRemedy({ reachable: 1, lacksRacks: true }, n3, 'orders'),
  ];
  for (const remedy of remedies) t.equal(connectedText(command, remedy), `${remedy} --node db:8101`);
  for (const marked of [
    'or: kvorum leader transfer --keyspace a --to n1 --force --write-quorum 0§ (write quorum 0 requires allowAsync)',
    '(kvorum leader transfer --to <holder>§; if they are gone for good, kvorum keyspace recover --plan§)',
    'To discard them: kvorum member remove n3§. Then run kvorum rebalance§.\nOr `kvorum member cancel n3§`',
    'kvorum quorum shows it, and kvorum member list --wait follows it',
    'n4 waits to be added: kvorum member add n4 --peer db4:7101',
  ])
    t.equal(connectedText(command, marked.replaceAll('§', '')), marked.replaceAll('§', ' --node db:8101'));
});
