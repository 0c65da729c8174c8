import { assertDefined } from '../../../src/base/assert.js';
import { SYSTEM_GROUP } from '../../../src/replica/control/metadata/records.js';
import type { TestCluster } from '../test-cluster.js';

export type Logged = Readonly<Record<string, unknown>>;

/** The log lines of these events, from all runs of a replica's process. */
export function logged(cluster: TestCluster, id: string, ...events: readonly string[]): readonly Logged[] {
  const lines = cluster.process(id).stderr.split('\n').slice(0, -1);
  return lines.filter((line) => events.some((event) => line.includes(`"${event}"`))).map((line) => JSON.parse(line));
}

/** The last leader of the system group, which only the log names, at level `info`. */
export function systemLeader(cluster: TestCluster): string {
  const [latest] = cluster.ids
    .flatMap((id) => logged(cluster, id, 'role_changed'))
    .filter(({ group, role }) => group === SYSTEM_GROUP && role === 'leader')
    .sort((one, other) => Number(other['term']) - Number(one['term']));
  return String(assertDefined(latest, 'the system group has a leader')['leader']);
}
