import t from 'tap';
import { KvorumError } from '../../../../src/base/errors/error.js';
import { readPart } from '../../../../src/transfer/shared/cluster/parts.js';
import type { KvorumClient } from '../../../../src/client/client.js';
import { exactly } from '../../../fixtures/patterns.js';

/** A client whose replica refuses every backup request, and reports `partitions` for the keyspace `orders`. */
function refusing(partitions: number): KvorumClient {
  const client = {
    openBackup: () => Promise.reject(new KvorumError('bad_request')),
    keyspaces: () => Promise.resolve([{ keyspace: 'orders', partitions }]),
  };
  return client as unknown as KvorumClient;
}

t.test("a keyspace's first split during a backup is reported as busy, like later ones", async (t) => {
  await t.rejects(readPart(refusing(2), 'orders').next(), { code: exactly('busy'), message: /orders was split/ });
  await t.rejects(readPart(refusing(1), 'orders').next(), { code: exactly('bad_request') });
});
