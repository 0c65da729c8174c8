import { setTimeout as sleep } from 'node:timers/promises';

/** A replica refuses while other maintenance runs, or during an election. */
const RETRY = { pauseMs: 200, attemptsMax: 50 } as const;
const NOT_HELD = 307;

/** Makes each holder of a keyspace, or of a partition such as `orders/3`, write a checkpoint, by beginning a backup there. */
export async function writeCheckpoints(nodes: readonly string[], keyspace = 'default'): Promise<void> {
  for (const node of nodes) {
    for (let attempt = 1; ; attempt++) {
      const response = await fetch(`${node}/admin/backup?keyspace=${keyspace}`, {
        redirect: 'manual',
      });
      await response.body?.cancel();
      if (response.ok || response.status === NOT_HELD) break;
      if (attempt === RETRY.attemptsMax) throw new Error(`${node} wrote no checkpoint: status ${response.status}`);
      await sleep(RETRY.pauseMs);
    }
  }
}
