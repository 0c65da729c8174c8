import t from 'tap';
import { contentOfChain, type NamedSummary } from '../../../../src/transfer/backup/chain-summary.js';

const ACCESS = { current: true, users: [{ name: 'ann' }], tokens: [] };
const FUNCTIONS = [{ name: 'shop', code_base64: '' }];

function file(name: string, keyspaces: readonly string[], head: object): NamedSummary {
  const settings = keyspaces.map((keyspace) => [keyspace, { options: {}, database: keyspace === 'default' ? 0 : 64 }]);
  const parts = keyspaces.map((keyspace) => ({ keyspace, replica: name }));
  return {
    name,
    keyspaces,
    parts,
    settings: Object.fromEntries(settings) as object,
    protected: true,
    ...head,
  } as never;
}

function contentAfter(last: NamedSummary): object {
  const night = file('night', ['default', 'orders'], { access: ACCESS, functions: FUNCTIONS });
  const { summary, warnings } = contentOfChain([night, last], last);
  const { access, functions, parts } = summary;
  const from = parts.map(({ keyspace, replica }) => `${keyspace} ${replica}`);
  return { from, access, functions, leavesOut: warnings.some((warning) => warning.includes('orders is left out')) };
}

t.test('a selection keeps what earlier files hold, also if its release does not mark it', (t) => {
  for (const head of [{ selected: true }, {}, { access: ACCESS }]) {
    t.strictSame(contentAfter(file('noon', ['orders'], head)), {
      from: ['default night', 'orders noon'],
      access: ACCESS,
      functions: FUNCTIONS,
      leavesOut: false,
    });
  }
  t.end();
});

t.test('what a backup of the whole cluster lacks was deleted, and a keyspace is named', (t) => {
  for (const head of [{ selected: false }, { access: ACCESS }]) {
    const expected = { from: ['default noon'], access: ACCESS, functions: undefined, leavesOut: true };
    t.strictSame(contentAfter(file('noon', ['default'], head)), expected);
  }
  t.end();
});
