/** Runs the timelines of src/kv/merged/EXPIRY.md. */
import { readFileSync } from 'node:fs';
import t from 'tap';
import { Group, type Member } from './members.js';

const TIMELINES = [...readFileSync('src/kv/merged/EXPIRY.md', 'utf8').matchAll(/(.*):\n\n```timeline\n([^`]*)\n```/g)];
const REGIONS = ['eu', 'us', 'ap'];

const HEALS: Record<string, (group: Group) => void> = {
  batches: (group) => group.heal(),
  'full syncs and restarts': ({ members }) => {
    for (const member of members) {
      for (const other of members) if (other !== member) member.syncFrom(other);
      member.restart();
    }
  },
};

function perform(member: Member, commands: string, isRead: boolean): string | undefined {
  const [name, number] = commands.split(' ');
  if (name === 'clock') member.aheadMs = 1000 * Number(number);
  else if (name === 'level') member.level = Number(number);
  else
    return commands
      .split('; ')
      .map((each) => (isRead ? member.read(each) : member.run(each)))
      .join(' ');
  return undefined;
}

t.ok(TIMELINES.length > 10);
for (const [, title, lines = ''] of TIMELINES) {
  for (const [way, heal] of Object.entries(HEALS)) {
    t.test(`${title} (${way})`, async (t) => {
      const group = new Group();
      const startMs = group.nowMs;
      for (const line of lines.split('\n')) {
        const [, second, who, commands = '', expected] = /^(\d+) +(\w+) *(.*?)(?: → (.*))?$/.exec(line) ?? [];
        group.nowMs = startMs + 1000 * Number(second);
        if (who === 'heal' || who === 'settle') heal(group);
        if (who === 'settle') group.settle();
        for (const member of group.members.filter((_, at) => who === 'all' || who === REGIONS[at])) {
          const replies = perform(member, commands.toLowerCase(), who === 'all');
          if (expected !== undefined) t.equal(replies, expected, line);
        }
      }
      t.equal(new Set(group.members.map(({ kv }) => kv.digest() + kv.root().hash)).size, 1);
    });
  }
}

t.test('EXPIRE and PERSIST of a large string reach every member', async (t) => {
  const group = new Group();
  const value = 'x'.repeat(5000);
  group.members[0]?.run(`set expiring ${value}`, `set lasting ${value} ex 50`);
  group.members[0]?.run('expire expiring 100', 'persist lasting');
  group.heal();
  for (const member of group.members) t.equal(`${member.read('ttl expiring')} ${member.read('ttl lasting')}`, '100 -1');
});
