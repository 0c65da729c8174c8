import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import t from 'tap';
import { connect } from '../../src/client/client.js';
import { escapeBytes, keyArgument, typedBytes } from '../../src/cli/arguments.js';
import { nodesOf } from '../../src/cli/nodes.js';
import { formatTable } from '../../src/cli/output/table.js';
import { EMPTY, exactly } from '../fixtures/patterns.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { run, Server, writeTopology, type Outcome } from './program.js';

const KVORUM = fileURLToPath(new URL('../../src/cli/kvorum.cjs', import.meta.url));

/** Arguments as bytes, which only a shell can give to a process: printf makes them of octal digits. */
async function runBytes(node: string, args: readonly (string | Buffer)[]): Promise<Outcome> {
  const octal = (argument: string | Buffer): string =>
    `"$(printf '${Array.from(Buffer.from(argument), (byte) => `\\${byte.toString(8).padStart(3, '0')}`).join('')}')"`;
  const line = `exec "$0" "$1" ${args.map(octal).join(' ')}`;
  const env = { PATH: process.env['PATH'], KVORUM_NODE: node };
  const child = spawn('sh', ['-c', line, process.execPath, KVORUM], { env, stdio: ['ignore', 'pipe', 'pipe'] });
  let stdout = '';
  let stderr = '';
  child.stdout.on('data', (chunk: Buffer) => (stdout += chunk.toString('latin1')));
  child.stderr.on('data', (chunk: Buffer) => (stderr += chunk.toString('latin1')));
  const [exit] = (await once(child, 'close')) as [number | null];
  return { stdout, stderr, exit };
}

t.test('arguments that npx has changed are refused', { skip: process.platform !== 'linux' }, async (t) => {
  // npm runs the command by a shell, with the arguments that Node has decoded, and names the script in the environment.
  const line = `"${process.execPath}" "${KVORUM}" put caf\ufffd 1; exit $?`;
  const env = { PATH: process.env['PATH'], npm_lifecycle_event: 'npx', npm_lifecycle_script: line };
  const child = spawn('sh', ['-c', line], { env, stdio: ['ignore', 'ignore', 'pipe'] });
  let stderr = '';
  child.stderr.on('data', (chunk: Buffer) => (stderr += chunk.toString()));
  const [exit] = (await once(child, 'close')) as [number | null];
  t.equal(exit, 2);
  t.matchStrict(stderr, /npx replaces .*--key-encoding percent/);
});

t.test('whatever key was typed', async (t) => {
  const folder = testDirectory(t);
  const topology = await writeTopology(folder);
  const server = await new Server([topology.file, '--memory']).ready();
  t.teardown(() => server.kill());
  const [node = ''] = topology.http;
  using client = connect(node);
  const kvorum = (...args: string[]): Promise<Outcome> => run(args, { env: { KVORUM_NODE: topology.http.join(',') } });

  await t.test(
    'what is not UTF-8 is written under the bytes that were typed',
    { skip: process.platform !== 'linux' },
    async (t) => {
      const [first, second] = [Buffer.from('caf\xe9', 'latin1'), Buffer.from('caf\xe8', 'latin1')];
      t.matchStrict(await runBytes(node, ['put', first, '1']), { exit: 0, stdout: /^created/ });
      t.matchStrict(await runBytes(node, ['put', second, first]), { exit: 0, stdout: /^created/ }, 'another key');
      t.equal((await client.get(first))?.value, '1');
      t.strictSame(Buffer.from((await client.get(second))?.valueBytes ?? []), first);
      t.hasStrict(await runBytes(node, ['get', first]), { exit: 0, stdout: '1\n' });
      t.matchStrict(await runBytes(node, ['cas', first, '1', '2']), { exit: 0 });
      t.matchStrict(await runBytes(node, ['del', first]), { exit: 0, stdout: /^deleted/ });
      t.matchStrict(await runBytes(node, ['del', first]), { exit: 7, stderr: /There is no key "caf\\xe9"/ });
      t.matchStrict(await runBytes(node, ['put', 'caf\ufffd', '3']), { exit: 0, stdout: /^created/ }, 'U+FFFD itself');
      t.equal((await client.get('caf\ufffd'))?.value, '3');
    },
  );

  await t.test('other forms', async (t) => {
    t.matchStrict(await kvorum('put', '%00a%FF', '1', '--key-encoding', 'percent', '-o', 'json'), {
      exit: 0,
      stdout: /"key": null,\s+"key_base64": "AGH\/"/,
    });
    t.hasStrict(await kvorum('get', 'AGH/', '--key-encoding', 'base64'), { exit: 0, stdout: '1\n' });
    t.matchStrict(await kvorum('cas', 'AGH_', '1', '2', '--key-encoding', 'base64'), { exit: 0 }, 'or base64url');
    t.matchStrict(await kvorum('scan', '%00', '--key-encoding', 'percent'), { exit: 0, stdout: /\n\\x00a\\xff +2 / });
    t.matchStrict(await kvorum('del', '%00a%ff', '--key-encoding', 'percent'), { exit: 0 });
    t.matchStrict(await kvorum('get', '%0', '--key-encoding', 'percent'), { exit: 2, stderr: /two hex digits/ });
    t.matchStrict(await kvorum('get', '#', '--key-encoding', 'base64'), { exit: 2, stderr: /not base64/ });
  });

  await t.test('the empty key is refused', async (t) => {
    for (const args of [
      ['get', ''],
      ['put', '', '1'],
      ['del', ''],
      ['cas', '', '1', '2'],
    ]) {
      t.matchStrict(await kvorum(...args), { exit: 2, stdout: '', stderr: /empty_key/ }, args.join(' '));
    }
  });

  await t.test('a value that is far too large', async (t) => {
    const file = join(folder, 'large');
    for (const [bytes, of] of [
      [100_000_000, 0],
      [9_000_000, 120],
    ] as const) {
      writeFileSync(file, Buffer.alloc(bytes, of));
      const { exit, stderr, stdout } = await kvorum('put', 'z', '--file', file);
      t.strictSame([exit, stdout], [2, ''], stderr);
      t.matchStrict(stderr, /_too_large/);
      t.notMatch(stderr, /may have|may or may not|^ +at /m);
    }
  });

  await t.test('scan has all that it was asked for, or says that there is more', async (t) => {
    for (let batch = 0; batch < 3; batch++) {
      await client.mput(Array.from({ length: 5000 }, (_, at) => [`many:${batch}:${at}`, 'v'] as const));
    }
    const all = await kvorum('scan', 'many:', '--limit', '1000000', '-o', 'json');
    t.matchStrict(all, { exit: 0, stderr: '' });
    const { items, next_cursor: next } = JSON.parse(all.stdout) as { items: { key: string }[]; next_cursor: null };
    t.strictSame([new Set(items.map(({ key }) => key)).size, next], [15_000, null]);
    const some = await kvorum('scan', 'many:', '--limit', '12000', '-o', 'json');
    t.matchStrict(some, { exit: 0, stderr: /^more keys follow: add --cursor \S+\n$/ });
    t.equal((JSON.parse(some.stdout) as { items: unknown[] }).items.length, 12_000);
    const none = await kvorum('scan', 'nothing', '-o', 'json');
    t.matchStrict(JSON.parse(none.stdout), { items: EMPTY, next_cursor: null });
    t.equal((await kvorum('scan', 'many:', '--limit', '12000')).stdout.split('\n').length, 12_002);
  });
});

t.test('bytes of arguments', async (t) => {
  const samples = [[0xff], [0xc3, 0xa9, 0xc3], [0xed, 0xa0, 0x80], [0xf0, 0x9f, 0x98, 0x80, 0x80], [0x61]];
  for (const sample of samples) {
    const bytes = Buffer.from(sample);
    t.strictSame(Buffer.from(typedBytes(escapeBytes(bytes))), bytes);
  }
  t.equal(typedBytes('ü😀'), 'ü😀');
  t.strictSame(keyArgument('a%25b', 'percent'), Buffer.from('a%b'));
  t.strictSame(keyArgument('ü%20', 'percent'), Buffer.from('ü '), 'what is not escaped stands for itself');
});

t.test('addresses', async (t) => {
  t.strictSame(nodesOf('http://a:1, b:2,25711,:8101'), [
    'http://a:1',
    'http://b:2',
    'http://127.0.0.1:25711',
    'http://127.0.0.1:8101',
  ]);
  t.throws(() => nodesOf(' ,'), { code: exactly('usage') });
});

t.test('a table shows what would drive the terminal', async (t) => {
  const cells = ['\u001b[31mred\u001b[0m', '\u001b]0;title\u0007', 'a\u202eb\u200bc\n', '👩‍🚀 ü'];
  t.strictSame(
    formatTable(
      ['key'],
      cells.map((cell) => [cell]),
    ).split('\n'),
    ['key', '\\x1b[31mred\\x1b[0m', '\\x1b]0;title\\x07', 'a\\u202eb\\u200bc\\n', '👩‍🚀 ü'],
  );
});
