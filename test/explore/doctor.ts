/** `kvorum doctor` on a world: the production diagnosis of the replicas' status documents. */
import { statusDocument } from '../../src/api/http/views/status.js';
import { findingsOf, type Examined, type ExaminedStatus, type Finding } from '../../src/observe/findings.js';
import type { World } from './world.js';

/** Findings that describe a choice of the operator, and no trouble. */
const HARMLESS: readonly string[] = ['even_voters'];

/** The doctor's findings, and as `exited` the last words of the members that have ended by themselves. */
export function diagnose(world: World): readonly Finding[] {
  const listed = world.contacts[0]?.node?.router.replicas.map(({ id }) => id) ?? [];
  const examined = [...new Set([...listed, ...world.members.keys()])].map((id) => examine(world, id));
  const exits = [...world.members.values()].flatMap(({ exit, id }) =>
    exit === null ? [] : { replica: id, finding: 'exited', detail: `${exit.code}: ${exit.message}` },
  );
  return [...exits, ...findingsOf(examined).filter(({ finding }) => !HARMLESS.includes(finding))];
}

function examine({ cluster, members }: World, id: string): Examined {
  const nowMs = cluster.time.clock.wallMs();
  const router = members.get(id)?.node?.router;
  const status = router && ({ ...statusDocument(router), time_ms: nowMs } as unknown as ExaminedStatus);
  return { id, node: `http://${id}`, askedMs: nowMs, answeredMs: nowMs, status: status ?? 'Cannot connect' };
}

export function describe({ detail, finding, replica }: Finding): string {
  return `${replica} ${finding}: ${detail}`;
}
