/** A merging keyspace serves a cut-off region, so its clients wait for the system group only while that has a leader. */
import { merges } from '../../replica/capabilities.js';
import { keyspaceOf, type Client } from './client.js';

const LEADER_POLL_MS = 20;

export function isCutOff(client: Client): boolean {
  return merges(keyspaceOf(client)) && client.server.router.system?.group.leader() === null;
}

/** Ends the wait for a request to the system group once the client is cut off. The request goes on, and must not reject. */
export function unlessCutOff(client: Client, request: Promise<void> | null): Promise<void> | null {
  if (request === null || !merges(keyspaceOf(client))) return request;
  if (isCutOff(client)) return null;
  const { router, scheduler } = client.server;
  return new Promise((resolve) => {
    const end = (): void => {
      stop();
      resolve();
    };
    const stop = scheduler.every(LEADER_POLL_MS, () => {
      if (router.system?.group.leader() === null) end();
    });
    void request.then(end);
  });
}
