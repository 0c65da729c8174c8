import t from 'tap';
import { optionsOf } from '../../../src/transfer/backup/format/settings.js';
import { assertDefined } from '../../../src/base/assert.js';
import { loadTopology } from '../../../src/config/load.js';
import { withReadsInForce } from '../../../src/config/stored-reads.js';
import type { KeyspaceConfig, Topology } from '../../../src/config/topology.js';

function load(options: object, others: object = {}): Topology {
  const replicas = [1, 2, 3].map((at) => ({ id: `n${at}`, peer: `127.0.0.1:${at}` }));
  const keyspaces = { default: { engine: 'semisync', ...options } };
  return loadTopology({ text: JSON.stringify({ cluster: 'c', memory: true, replicas, keyspaces, ...others }) })
    .topology;
}

const [UNSTATED, CHOSEN] = [load({}).keyspaces, load({ reads: 'leader' }).keyspaces];
const DEFAULT = assertDefined(UNSTATED[0], 'the default keyspace');
const storedByLastRelease = (name: string): KeyspaceConfig => ({ ...DEFAULT, name, reads: 'leader' }) as KeyspaceConfig;

t.test('the safe settings are the defaults, and a topology may still state the others', (t) => {
  const { api, repair } = load({});
  t.strictSame(
    [DEFAULT.reads, DEFAULT.boundScripts, api.redisStandalone, repair.auto],
    ['strong', undefined, true, true],
  );
  const stated = load(
    { reads: 'leader', boundScripts: false },
    { api: { redisStandalone: false }, repair: { auto: false } },
  );
  t.hasStrict(stated, {
    keyspaces: [{ reads: 'leader', boundScripts: false }],
    api: { redisStandalone: false },
    repair: { auto: false },
  });
  t.end();
});

t.test('a stored `reads: leader` holds only if somebody has chosen it', (t) => {
  const names = ['default', 'default.3', 'created'];
  const inForce = (declared: readonly KeyspaceConfig[]): string[] =>
    names.map((name) => withReadsInForce(storedByLastRelease(name), declared).reads);
  t.strictSame(inForce(UNSTATED), ['strong', 'strong', 'strong']);
  t.strictSame(inForce(CHOSEN), ['leader', 'leader', 'strong']);
  const created = { ...assertDefined(CHOSEN[0], 'the default keyspace'), name: 'created' };
  t.equal(withReadsInForce(created, UNSTATED).reads, 'leader');
  t.equal(load(optionsOf(created)).keyspaces[0]?.reads, 'leader', 'the saved options load');
  t.end();
});
