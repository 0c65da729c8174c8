/** How each type is undone beside the later writes of others, as docs/undo.md states it. */
import t from 'tap';
import { UndoSite, type Attempt } from './undo-site.js';

t.setTimeout(300_000);

const range = (count: number, from = 0): number[] => Array.from({ length: count }, (_, n) => from + n);

/** Runs `work` before the first write of an undo. */
function racing(work: () => Promise<unknown>): NonNullable<Attempt['around']> {
  let raced: Promise<unknown> | undefined;
  return async (write) => {
    await (raced ??= work());
    return await write();
  };
}

t.test('a forum gets its purged topics back, and keeps its later posts', async (t) => {
  const site = await UndoSite.start(t);
  const { bad, good } = site;
  let lastId = 0;
  const postOf = (id: number): string[] => [
    'HINCRBY global nextTid 1',
    `HSET topic:${id} title t${id} uid 7`,
    'MULTI',
    `ZADD topics ${id} ${id}`,
    `SADD cid:1:tids ${id}`,
    'EXEC',
    'HINCRBY global topicCount 1',
    'ZINCRBY users:postcount 1 7',
    'INCR posts',
  ];
  const post = (count = 1): Promise<unknown> => good(...range(count).flatMap(() => postOf(++lastId)));
  // The indexes are too large to be packed.
  await good(
    `ZADD topics ${range(400, 1000)
      .map((id) => `${id} ${id}`)
      .join(' ')}`,
    `SADD cid:1:tids ${range(400, 1000).join(' ')}`,
  );
  await post(20);
  const before = await site.cells();
  await site.begin();
  for (const id of range(6, 10)) {
    await bad('MULTI', `DEL topic:${id}`, `ZREM topics ${id}`, `SREM cid:1:tids ${id}`, 'EXEC');
    await bad('HINCRBY global topicCount -1', 'ZINCRBY users:postcount -1 7', 'DECR posts');
  }
  // As many posts as were purged, so that each counter has its former value by chance.
  await post(6);
  const left = await site.cells();
  const refused = await site.undo();
  t.strictSame(refused.lines, [
    'global field "topicCount": former "20", present "20", selected -6 (counter) good',
    'posts former "20", present "20", selected -6 (counter) good',
    'users:postcount member "7": former "20", present "20", selected -6 (counter) good',
  ]);
  t.hasStrict(refused, { isRefused: true, kept: 3, counters: 3, restored: 8 });
  t.strictSame(await site.cells(), left, 'nothing is written while conflicts remain');

  t.hasStrict(await site.undo({ invertsIncrements: true, around: racing(post) }), {
    isRefused: false,
    kept: 0,
    restored: 11,
  });
  const later = range(7, 21).flatMap((id) => [
    [`topic:${id}/title`, `t${id}`],
    [`topic:${id}/uid`, '7'],
    [`topics/${id}`, `${id}`],
    [`cid:1:tids/${id}`, 'in'],
  ]);
  const counters = { 'global/nextTid': '27', 'global/topicCount': '27', 'users:postcount/7': '27', posts: '27' };
  t.strictSame(await site.cells(), { ...before, ...Object.fromEntries(later), ...counters });

  await post();
  await good('HSET topic:10 title edited', 'ZADD topics 999 11');
  const settled = await site.cells();
  await site.archived.cluster.sleep(100);
  t.hasStrict(await site.undo({ invertsIncrements: true }), { kept: 0, restored: 0, unchanged: 11 }, 'a repetition');
  t.strictSame(await site.cells(), settled);
});

t.test('conflicts', async (t) => {
  const site = await UndoSite.start(t);
  const { bad, good } = site;

  await t.test('one element is a conflict, and a partial undo restores the others', async (t) => {
    await good('HSET a:h x 1 y 1 z 1', 'ZADD a:z 1 x 1 y', 'SADD a:s x y');
    await site.begin();
    await bad('HSET a:h x bad y bad z bad', 'ZADD a:z 2 x 2 y', 'SREM a:s x', 'SADD a:s new');
    await good('HSET a:h x good', 'MULTI', 'HSET a:h z bad', 'SET a:other 1', 'EXEC', 'ZREM a:z y', 'SADD a:s later');
    const lines = [
      'a:h field "x": former "1", present "good" (written) good',
      'a:h field "z": former "1", present "bad" (written) good',
      'a:z member "y": former "1", present none (written) good',
    ];
    const left = await site.cells('a:');
    t.hasStrict(await site.undo(), { isRefused: true, lines });
    t.strictSame(await site.cells('a:'), left);
    t.hasStrict(await site.undo({ isPartial: true }), { isRefused: false, lines, restored: 3, kept: 2 });
    const kept = { 'a:h/x': 'good', 'a:h/z': 'bad', 'a:other': '1', 'a:s/later': 'in' };
    t.strictSame(await site.cells('a:'), { ...kept, 'a:h/y': '1', 'a:z/x': '1', 'a:s/x': 'in', 'a:s/y': 'in' });
  });

  await t.test('transactions that share only an index are independent, and each stays whole', async (t) => {
    await good('SET b:1 one', 'SET b:2 two', 'ZADD b:index 1 1 2 2 3 3', 'HSET b:bank ann 10 bob 10');
    await site.begin();
    for (const id of [1, 2]) await bad('MULTI', `DEL b:${id}`, `ZREM b:index ${id}`, 'EXEC');
    await bad('MULTI', 'HINCRBY b:bank ann -5', 'HINCRBY b:bank bob 5', 'EXEC');
    await good('SET b:1 new', 'HSET b:bank ann 0');
    t.strictSame((await site.undo({ isPartial: true, invertsIncrements: true })).lines, [
      'b:1 former "one", present "new" (written) good',
      'b:bank field "ann": former "10", present "0" (written) good',
      'b:bank field "bob": former "10", present "15" (transaction)',
      'b:index member "1": former "1", present none (transaction)',
    ]);
    const index = { 'b:index/2': '2', 'b:index/3': '3' };
    t.strictSame(await site.cells('b:'), {
      'b:1': 'new',
      'b:2': 'two',
      ...index,
      'b:bank/ann': '0',
      'b:bank/bob': '15',
    });
  });

  await t.test(
    'a key that another has deleted or replaced gets no element back, and an emptied one does',
    async (t) => {
      await good(
        'HSET c:user name ann mail a',
        'SADD c:stored x y',
        'SADD c:source z',
        'ZADD c:queue 1 x 2 y',
        'EXPIRE c:queue 5000',
      );
      await site.begin();
      await bad('HDEL c:user mail', 'SREM c:stored x', 'ZREM c:queue x');
      await good('DEL c:user', 'SUNIONSTORE c:stored c:source', 'ZPOPMIN c:queue');
      t.strictSame((await site.undo({ isPartial: true })).lines, [
        'c:stored former set, present set (written) good',
        'c:user former hash, present none (written) good',
      ]);
      t.strictSame(await site.cells('c:'), { 'c:stored/z': 'in', 'c:source/z': 'in', 'c:queue/x': '1' });
      t.matchStrict(await good('TTL c:queue'), [/^:(499\d|5000)$/]);
    },
  );

  await t.test('a write during the undo is never lost, and does not hold up the other elements', async (t) => {
    await good('HSET d:h x 1', 'ZADD d:z 1 x', 'SADD d:deleted x y');
    await site.begin();
    await bad('HSET d:h x 2', 'DEL d:z', 'SREM d:deleted x');
    const around = racing(() => good('HSET d:h x 3', 'ZADD d:z 2 y', 'DEL d:deleted'));
    t.strictSame((await site.undo({ around })).lines, [
      'd:deleted former set, present none (written) good',
      'd:h field "x": former "1", present "3" (written) good',
    ]);
    t.strictSame(await site.cells('d:'), { 'd:h/x': '3', 'd:z/x': '1', 'd:z/y': '2' });
  });

  await t.test('elements wait for feature level 10, and nothing else is written meanwhile', async (t) => {
    await good('HSET e:h x 1');
    await site.begin();
    await bad('SET e:string 1', 'HSET e:h x 2');
    await t.rejects(site.undo({ featureLevel: 9 }), { code: /^unsupported_operation$/ });
    t.strictSame(await site.cells('e:'), { 'e:string': '1', 'e:h/x': '2' });
  });
});

t.test('counters', async (t) => {
  const site = await UndoSite.start(t);
  const { bad, good } = site;
  const inverts = { invertsIncrements: true };

  await t.test('an inverse is exact, and is added once although each request arrives twice', async (t) => {
    await good('SET a:big 9007199254740993', 'SET a:float 10.1', 'HSET a:h n 5 reset 70');
    await site.begin();
    await bad('INCRBY a:big 3', 'INCRBYFLOAT a:float 0.1', 'INCRBYFLOAT a:float 0.2', 'HSET a:h reset 0');
    await bad('MULTI', 'HSET a:h name x', 'HINCRBY a:h n 100', 'EXEC', 'ZADD a:z INCR 2.5 m');
    await good('DECR a:big', 'INCRBYFLOAT a:float 1', 'ZINCRBY a:z 1 m');
    await good('MULTI', 'HINCRBY a:h n 1', 'HINCRBY a:h reset 1', 'HSET a:h seen 17', 'EXEC');
    t.hasStrict(await site.undo({ ...inverts, around: (write) => write().then(write) }), { kept: 0 });
    const hash = { 'a:h/n': '6', 'a:h/reset': '71', 'a:h/seen': '17' };
    t.strictSame(await site.cells('a:'), { 'a:big': '9007199254740992', 'a:float': '11.1', ...hash, 'a:z/m': '1' });
  });

  await t.test('a counter that another has set, or that has expired and begun again, has no inverse', async (t) => {
    await good('SET b:set 1', 'HSET b:h n 1 other 1', 'SET b:window 1 PX 500');
    await site.begin();
    await bad('INCR b:set', 'HINCRBY b:h n 1', 'INCRBY b:window 10');
    await good('INCR b:set', 'SET b:set 50', 'MULTI', 'HDEL b:h n', 'HINCRBY b:h n 7', 'EXEC');
    await site.archived.cluster.sleep(600);
    await good('INCR b:window');
    t.strictSame((await site.undo({ ...inverts, isPartial: true })).lines, [
      'b:h field "n": former "1", present "7" (written) good',
      'b:set former "1", present "50" (written) good',
    ]);
    t.strictSame(await site.cells('b:'), { 'b:set': '50', 'b:h/n': '7', 'b:h/other': '1', 'b:window': '1' });
  });

  await t.test(
    'increments that an earlier undo has taken back are not subtracted with a wider selection',
    async (t) => {
      await site.begin();
      await bad('INCRBY c:n 10');
      await site.archived.ask('n1', 'worse', 'INCRBY c:n 100');
      await bad('INCRBY c:n 10');
      await good('INCR c:n');
      await site.undo(inverts);
      t.strictSame((await site.undo({ ...inverts, by: ['worse'] })).lines, [
        'c:n former "10", present "101" (written) kvorum-undo',
      ]);
      await site.undo({ ...inverts, by: ['bad', 'worse', 'kvorum-undo'] });
      t.strictSame(await site.cells('c:'), { 'c:n': '1' });
    },
  );

  await t.test('a selected expiry makes a counter a plain conflict', async (t) => {
    await good('SET d:n 100', 'HSET d:h n 100');
    await site.begin();
    await bad('EXPIRE d:n 5000', 'HEXPIRE d:h 5000 FIELDS 1 n');
    await good('INCR d:n', 'HINCRBY d:h n 1');
    t.matchStrict((await site.undo(inverts)).lines, [
      /^d:h field "n": former "100", present "101" until \S+ \(written\) good$/,
      /^d:n former "100", present "101" until \S+ \(written\) good$/,
    ]);
  });

  await t.test('two undos at once subtract no increment twice', async (t) => {
    await site.begin();
    await bad('INCRBY e:n 10');
    const untilMs = await site.archived.between();
    await bad('INCRBY e:n 20');
    await good('INCR e:n');
    const { lines } = await site.undo({ ...inverts, untilMs, around: racing(() => site.undo(inverts)) });
    t.strictSame(
      [lines, await site.cells('e:')],
      [['e:n former none, present "1" (written) kvorum-undo'], { 'e:n': '1' }],
    );
  });

  await t.test('a counter whose undo was undone is a conflict again', async (t) => {
    await site.begin();
    await bad('INCRBY f:n 50');
    await good('INCR f:n');
    await site.undo(inverts);
    await good('INCR f:n');
    await site.undo({ ...inverts, by: ['kvorum-undo'] });
    t.strictSame((await site.undo(inverts)).lines, ['f:n former none, present "52" (written) kvorum-undo']);
  });
});

t.test('expiries', async (t) => {
  const site = await UndoSite.start(t);
  const { bad, good } = site;
  const sleep = (ms: number): Promise<void> => site.archived.cluster.sleep(ms);

  await t.test('a key that a selected expiry has taken comes back with the later writes of others', async (t) => {
    await good('HSET a:h x 1', 'SADD a:s x', 'HSET a:f x 1 y 1');
    await site.begin();
    await bad('PEXPIRE a:h 300', 'EXPIRE a:s 9000', 'HPEXPIRE a:f 300 FIELDS 1 x');
    await good('HSET a:h y 2', 'SADD a:s y');
    await sleep(1000);
    await good('HSET a:f z 2');
    t.hasStrict(await site.undo(), { kept: 0, restored: 3 });
    const fields = { 'a:f/x': '1', 'a:f/y': '1', 'a:f/z': '2' };
    t.strictSame(await site.cells('a:'), { 'a:h/x': '1', 'a:h/y': '2', 'a:s/x': 'in', 'a:s/y': 'in', ...fields });
    t.strictSame(await good('TTL a:h', 'TTL a:s', 'HTTL a:f FIELDS 1 x'), [':-1', ':-1', '*1 :-1']);
  });

  await t.test(
    'no element outlives the expiry of its key, and no former expiry deletes the writes of others',
    async (t) => {
      for (const key of ['b:gone', 'b:anew', 'b:deleted', 'b:persisted'])
        await good(`HSET ${key} x 1 y 1`, `PEXPIRE ${key} 500`);
      await site.begin();
      await bad('HDEL b:gone x', 'HDEL b:anew x', 'DEL b:deleted', 'PERSIST b:persisted');
      await good('HSET b:gone z 1', 'HSET b:deleted z 1', 'HSET b:persisted z 1');
      await sleep(1000);
      await good('HSET b:anew z 1');
      const left = await site.cells('b:');
      t.matchStrict((await site.undo({ isPartial: true })).lines, [
        /^b:persisted expiry: former \S+, present none \(written\) good$/,
      ]);
      t.strictSame(await site.cells('b:'), left);
    },
  );
});

t.test('streams', async (t) => {
  const site = await UndoSite.start(t);
  const { bad, good } = site;
  const added = (key: string, ids: readonly number[]): string[] => ids.map((id) => `XADD ${key} ${id}-0 n v${id}`);
  const entries = (key: string, ids: readonly number[]): object =>
    Object.fromEntries(ids.map((id) => [`${key}/${id}-0`, `v${id}`]));

  await t.test('entries return to their places, before and between the later ones', async (t) => {
    await good(...added('a:s', range(700, 1)));
    await site.begin();
    await bad('XTRIM a:s MINID 330', 'XDEL a:s 400-0 500-0 501-0 700-0', ...added('a:s', [701]));
    await good(...added('a:s', range(150, 702)), 'XDEL a:s 600-0');
    t.hasStrict(await site.undo(), { kept: 0, restored: 1 });
    await good(...added('a:s', [900]));
    const ids = [...range(851, 1).filter((id) => id !== 600 && id !== 701), 900];
    t.strictSame(await site.cells('a:'), entries('a:s', ids));
    const [forwards = '', length] = await good('XRANGE a:s - +', 'XLEN a:s');
    t.strictSame([forwards.match(/\d+(?=-0)/g)?.map(Number), length], [ids, `:${ids.length}`]);
  });

  await t.test('a deleted stream returns with its groups, unless another has created one anew', async (t) => {
    await good(...added('b:s', [1, 2, 3]), 'XGROUP CREATE b:s mail 0', 'XGROUP CREATE b:s search 0');
    await good('XREADGROUP GROUP mail worker COUNT 2 STREAMS b:s >');
    await site.begin();
    await bad('DEL b:s');
    await good(...added('b:s', [4]), 'XGROUP CREATE b:s search $');
    t.strictSame((await site.undo({ isPartial: true })).lines, [
      'b:s group "search": former delivered up to 0-0, 0 pending, present delivered up to 4-0, 0 pending (written) good',
    ]);
    t.strictSame(await site.cells('b:'), entries('b:s', [1, 2, 3, 4]));
    t.strictSame(await good('XPENDING b:s mail'), ['*4 :2 1-0 2-0 *1 *2 worker 2']);
  });

  await t.test('a restored group has its true lag, and a claim is a write to the group', async (t) => {
    await good(
      ...added('c:s', range(9, 1)),
      'XGROUP CREATE c:s mail 0',
      'XREADGROUP GROUP mail a STREAMS c:s >',
      'XTRIM c:s MAXLEN 2',
    );
    await site.begin();
    await bad('DEL c:s');
    await good(...added('c:s', [10]));
    await site.undo();
    t.matchStrict(await good('XINFO GROUPS c:s', 'XGROUP CREATECONSUMER c:s mail b'), [
      /entries-read :9 lag :1$/,
      /^:1$/,
    ]);
    await site.begin();
    await bad('XCLAIM c:s mail b 0 9-0');
    await good(...added('c:s', [11]));
    await site.undo();
    t.strictSame(await good('XPENDING c:s mail'), ['*4 :9 1-0 9-0 *1 *2 a 9']);
  });
});

t.test('a MOVE is one transaction', async (t) => {
  const site = await UndoSite.start(t);
  const { bad, good } = site;
  const moved = async (key: string): Promise<readonly string[]> => (await good('SELECT 0', `TYPE ${key}`)).slice(1);

  await t.test('both halves stay with a conflict, and go back beside new fields', async (t) => {
    await good('RPUSH a:list milk', 'HSET a:hash milk 1');
    await site.begin();
    t.strictSame(await bad('MOVE a:list 0', 'MOVE a:hash 0'), [':1', ':1']);
    await good('RPUSH a:list tea', 'HSET a:hash tea 1');
    t.strictSame((await site.undo({ isPartial: true })).lines, [
      'a:list former list, present list (written) good',
      'a:list former none, present list (transaction)',
    ]);
    t.strictSame(await site.cells('a:'), { 'a:list': 'tea', 'a:hash/milk': '1', 'a:hash/tea': '1' });
    t.strictSame([await moved('a:list'), await moved('a:hash')], [['+list'], ['+none']]);
  });

  await t.test('one half alone is a conflict', async (t) => {
    await good('SET b:key 1');
    await site.begin();
    await bad('MOVE b:key 0');
    t.strictSame((await site.undo({ keyspaces: ['default'] })).lines, [
      'b:key former none, present "1" (half_move) bad',
    ]);
  });

  await t.test('the destination keeps the key if the source is written during the undo', async (t) => {
    await good('SET c:key old');
    await site.begin();
    await bad('MOVE c:key 0');
    t.hasStrict(await site.undo({ around: racing(() => good('SET c:key new')) }), { kept: 2 });
    t.strictSame([await site.cells('c:'), await moved('c:key')], [{ 'c:key': 'new' }, ['+string']]);
  });
});
