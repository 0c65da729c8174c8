// Every data command beside Valkey, at two sizes a hundred times apart, and the other ways to use Kvorum.
// `--rows` takes the names of parts and the ids of rows, in which `*` matches anything.
// Exits with 1 if a row fails on this build or on a peer.

import { randomInt } from 'node:crypto';
import { argument, checkUsage, hasFlag, numberArgument } from '../../arguments.js';
import { print } from '../output.js';
import { chosenSystems, SYSTEM_OPTIONS } from '../peers/selection.js';
import { etcd, valkey } from '../peers/systems.js';
import { bulk } from './bulk.js';
import { cli } from './cli.js';
import { cold } from './cold.js';
import { commands, follower, merging } from './commands.js';
import { http } from './http.js';
import { SCALES, type Scale } from './inputs.js';
import type { Part } from './part.js';
import { figure, summaryOf, tableOf, type Result } from './report.js';

checkUsage(
  `[--rows append,z*store] [--list] [--sizes small,large] [--seed <number>] [--seconds 0.5] ${SYSTEM_OPTIONS}`,
);

const PARTS: readonly Part[] = [commands, follower, merging, cold, http, cli, bulk];
const SEED = numberArgument('seed', randomInt(1, 2 ** 31));
const SECONDS = numberArgument('seconds', 0.5);
const PATTERNS = argument('rows')?.toLowerCase().split(',') ?? ['*'];
const SIZES = argument('sizes')?.split(',') ?? Object.keys(SCALES);

function idsOf({ ids, name }: Part, patterns: readonly string[]): string[] {
  const sources = patterns.map((pattern) => pattern.replaceAll(/[^\w*]/g, '\\$&').replaceAll('*', '.*'));
  const matcher = new RegExp(`^(?:${sources.join('|')})$`);
  return ids.filter((id) => patterns.includes(name) || matcher.test(id));
}

const unknown = [
  ...PATTERNS.filter((pattern) => PARTS.every((part) => idsOf(part, [pattern]).length === 0)),
  ...SIZES.filter((size) => !Object.hasOwn(SCALES, size)),
];
if (unknown.length > 0) {
  process.stderr.write(`no such row or size: ${unknown.join(', ')}; --list shows the rows\n`);
  process.exit(2);
}
if (hasFlag('list')) {
  for (const { ids, name } of PARTS) process.stdout.write(`${name}: ${ids.join(' ')}\n`);
  process.exit(0);
}
// An exit also ends the servers.
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1));

const SYSTEMS = chosenSystems([valkey, etcd]);
const BUILDS = SYSTEMS.filter(({ protocol }) => protocol === 'kvorum').map(({ name }) => name);
const results: Result[] = [];

process.stderr.write(`seed ${SEED}\n`);
for (const part of PARTS) {
  const ids = idsOf(part, PATTERNS);
  const systems = SYSTEMS.filter(({ protocol }) => protocol === 'kvorum' || protocol === part.peer);
  for (const scale of ids.length === 0 ? [] : (SIZES as Scale[])) {
    await part.run(ids, systems, { seed: SEED, scale, rowMs: 1000 * SECONDS }, (cell) => {
      const outcome = typeof cell.cost === 'string' ? `FAILED: ${cell.cost}` : `${figure(cell.cost.cpuUs)} µs`;
      process.stderr.write(`${cell.id} (${scale}) on ${cell.system.name}: ${outcome}\n`);
      results.push({ ...cell, part: part.name, scale });
    });
  }
}

const versions = Object.fromEntries(SYSTEMS.map((spec) => [spec.name, spec.version()]));
print(tableOf(results, BUILDS), { seed: SEED, seconds: SECONDS, versions });
process.stdout.write(`${summaryOf(results, BUILDS)}\nSeed ${SEED}, ${Math.round(process.uptime())} s.\n`);
// Another build may lack a command.
if (results.some(({ cost, system }) => typeof cost === 'string' && !BUILDS.slice(1).includes(system.name)))
  process.exitCode = 1;
