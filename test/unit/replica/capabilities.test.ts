import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { ENGINE_CAPABILITIES } from '../../../src/replica/capabilities.js';
import { LEVELS } from '../../../src/replica/router.js';
import { projectRoot } from '../../fixtures/project-root.js';

/** The table of levels, per level the cells of its row. */
function documented(): ReadonlyMap<string, readonly string[]> {
  const text = readFileSync(join(projectRoot(), 'docs/guarantees.md'), 'utf8');
  const levels = text.slice(text.indexOf('\n## Levels') + 1);
  const section = levels.slice(0, levels.search(/\n##+ /));
  const rows = section.split('\n').filter((line) => line.startsWith('| `'));
  return new Map(
    rows.map((row) => {
      const [level = '', ...cells] = row
        .split('|')
        .slice(1, -1)
        .map((cell) => cell.trim().replaceAll('`', ''));
      return [level, cells];
    }),
  );
}

t.test('docs/guarantees.md shows how each engine reads at each level', async (t) => {
  const rows = documented();
  const names = [...LEVELS, 'eventual', 'strong', 'bounded:<ms>'];
  t.strictSame([...rows.keys()].sort(), names.sort());
  for (const [level, [, raft, semisync, leaderless]] of rows) {
    const readBy = (engine: 'raft' | 'semisync' | 'lww'): string | undefined => {
      if (level === 'bounded:<ms>') return 'bounded'; // Every engine has it, with a number.
      return ENGINE_CAPABILITIES[engine].reads.get(level) ?? ENGINE_CAPABILITIES[engine].aliases.get(level);
    };
    t.equal(readBy('raft'), raft, `raft ${level}`);
    t.equal(readBy('semisync'), semisync, `semisync ${level}`);
    t.equal(readBy('lww') === undefined, leaderless?.startsWith('refused'), `leaderless ${level}`);
  }
});
