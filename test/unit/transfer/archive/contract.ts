import { Buffer } from 'node:buffer';
import { randomBytes } from 'node:crypto';
import type { Test } from 'tap';
import type { ArchiveTarget } from '../../../../src/transfer/archive/target.js';
import { openTarget } from '../../../../src/transfer/archive/targets/targets.js';
import { exactly } from '../../../fixtures/patterns.js';

/** More than one page of a listing, and more than one batch of deletions. */
const MANY = 1010;

export async function opened(t: Test, address: string): Promise<ArchiveTarget> {
  const target = await openTarget(address);
  t.teardown(() => target.close());
  return target;
}

/** The objects of a folder, as sorted `name:bytes`. */
export async function listing(target: ArchiveTarget, folder: string): Promise<string[]> {
  const found: string[] = [];
  for await (const { bytes, name } of target.list(folder)) found.push(`${name}:${bytes}`);
  return found.sort();
}

export async function textOf(target: ArchiveTarget, name: string): Promise<string | null> {
  const content = await target.get(name);
  return content === null ? null : Buffer.from(content).toString();
}

/** Tests what `ArchiveTarget` promises, with archives below `root`. */
export async function testContract(t: Test, root: string): Promise<void> {
  await t.test('an archive that was never written is empty', async (t) => {
    const target = await opened(t, `${root}/new/`);
    t.equal(target.address, `${root}/new`);
    t.equal(await target.get('log/1'), null);
    t.strictSame([await listing(target, ''), await listing(target, 'log/')], [[], []]);
    await target.delete(['log/1']);
    await target.delete([]);
  });

  await t.test('objects are read as written, also when two writers repeat each other', async (t) => {
    const address = `${root}/a b+c&d=%2F/größe`;
    const [one, other] = [await opened(t, address), await opened(t, address)];
    const contents = [Buffer.alloc(0), Buffer.from('-view-').subarray(1, 5), randomBytes(6 * 1024 * 1024)];
    for (const [at, content] of contents.entries()) {
      for (const writer of [one, other]) await writer.put(`log/${at}`, content);
      t.equal(Buffer.compare((await one.get(`log/${at}`)) ?? Buffer.from('absent'), content), 0);
    }
    t.strictSame(await listing(other, 'log/'), ['log/0:0', 'log/1:4', 'log/2:6291456']);
  });

  await t.test('a listing has the objects directly in its folder', async (t) => {
    const target = await opened(t, `${root}/folders`);
    for (const name of ['top', 'log/1', 'log/deep/2', 'logs/3']) await target.put(name, Buffer.from('x'));
    t.strictSame(await listing(target, ''), ['top:1']);
    t.strictSame(await listing(target, 'log/'), ['log/1:1']);
    t.strictSame(await listing(target, 'log/deep/'), ['log/deep/2:1']);
  });

  await t.test('an archive never touches one whose address begins alike', async (t) => {
    const [shop, shop2] = [await opened(t, `${root}/shop`), await opened(t, `${root}/shop2`)];
    for (const name of ['top', 'log/1']) await shop2.put(name, Buffer.from('theirs'));
    t.strictSame([await listing(shop, ''), await listing(shop, 'log/'), await shop.get('2/top')], [[], [], null]);
    await shop.put('log/1', Buffer.from('ours'));
    await shop.delete(['top', 'log/1', '2/top']);
    const refusal = { code: exactly('backup_damaged') };
    for (const name of ['../shop2/top', '/top', 'log//1', '']) {
      await t.rejects(shop.get(name), refusal);
      await t.rejects(shop.put(name, Buffer.from('ours')), refusal);
      await t.rejects(shop.delete([name]), refusal);
    }
    await t.rejects(listing(shop, '../shop2/'), refusal);
    t.strictSame([await textOf(shop2, 'top'), await textOf(shop2, 'log/1')], ['theirs', 'theirs']);
  });

  await t.test('over a thousand objects are listed and deleted', async (t) => {
    const target = await opened(t, `${root}/many`);
    const names = Array.from({ length: MANY }, (_, at) => `log/${String(at).padStart(12, '0')}-3f9a`);
    for (let at = 0; at < MANY; at += 20) {
      await Promise.all(names.slice(at, at + 20).map((name) => target.put(name, Buffer.from('x'))));
    }
    t.strictSame(
      await listing(target, 'log/'),
      names.map((name) => `${name}:1`),
    );
    await target.delete(['log/absent', ...names.slice(1)]);
    t.strictSame(await listing(target, 'log/'), [`${names[0]}:1`]);
    t.equal(await target.get(names[1] ?? ''), null);
  });
}
