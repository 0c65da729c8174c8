/**
 * The differential test over all shapes of a cluster. A seeded session runs on a virtual cluster, and then, without the
 * requests that the cluster has refused, on Valkey. All other replies, the messages and the final data must be equal,
 * apart from the rows of differences.ts. So a refusal that has changed something fails too.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { COMMANDS } from '../../../src/api/resp/commands/registry.js';
import { effort, FIRST_SEED } from '../../fixtures/effort.js';
import { projectRoot } from '../../fixtures/project-root.js';
import { startRedis8, startValkeyServer } from '../../fixtures/redis-server.js';
import { generateDifferenceDocs } from '../../manual/redis-differences.js';
import { DIFFERENCES, type Reference } from './differences.js';
import { firstDifference, insteadOf, namesIn, refusalOf, sentIn } from './judge.js';
import { play, playOnCluster, referenceAt } from './play.js';
import { drawSession } from './sessions.js';
import { SHAPES } from './shapes.js';

t.setTimeout(effort(600_000, 3_600_000));

const SESSIONS = effort(2, 60);
const STEPS = 100;
const NAMES = COMMANDS.all.map(({ name }) => name);

t.test('every command has a row, and the manual lists the rows', async (t) => {
  const named = new Set(DIFFERENCES.flatMap(({ commands }) => commands?.split(/\s+/) ?? []));
  t.strictSame([...named].sort(), NAMES.toSorted());
  const page = readFileSync(join(projectRoot(), 'docs/redis-differences.md'), 'utf8');
  t.equal(page, generateDifferenceDocs(page), 'run `npm run docs`');
});

t.test('each reply is that of Valkey, or a refusal that has changed nothing', async (t) => {
  const options = ['--enable-debug-command', 'yes'];
  const servers = { valkey: await startValkeyServer(options), redis: await startRedis8(options) };
  for (const server of Object.values(servers)) t.teardown(() => server?.stop());
  if (servers.valkey === null || servers.redis === null) return t.plan(0, 'this machine lacks Valkey 9 or Redis 8');
  const ports = { valkey: servers.valkey.port, redis: servers.redis.port };
  const compared = new Set<string>();
  let seed = FIRST_SEED;
  for (const [name, shape] of Object.entries(SHAPES)) {
    let [requests, refused] = [0, 0];
    for (let left = SESSIONS; left > 0; left--, seed++) {
      const reference: Reference = seed % 5 === 0 ? 'redis' : 'valkey';
      const isSent = sentIn(shape, reference);
      const session = { shape, version: String(2 + (seed % 2)), steps: drawSession(seed, STEPS, isSent) };
      const ours = await playOnCluster(seed, session);
      const server = await referenceAt(ports[reference]);
      const theirs = await play(server, session, insteadOf(shape, ours)).finally(() => server.close());
      t.equal(firstDifference(session, ours, theirs), null, `${name}, seed ${seed}`);
      for (const [request, answer] of ours.answers) {
        requests++;
        if (refusalOf(shape, request, answer) !== undefined) refused++;
        else for (const command of namesIn(request)) compared.add(command);
      }
    }
    t.ok(refused < requests / 2, `${name}: ${refused} of ${requests} requests were refused`);
  }
  if (FIRST_SEED === 1)
    t.strictSame(
      NAMES.filter((name) => !compared.has(name)),
      [],
      'every command was compared',
    );
});
