import t from 'tap';
import { RepeatedReads, type RepeatingConnection } from '../../../../src/api/resp/repeated-reads.js';
import { PHASE } from '../../../../src/api/resp/slots.js';
import { KvorumError } from '../../../../src/base/errors/error.js';

t.test('a read that meets damage before a pipelined write is refused as one to retry', async (t) => {
  const commands = [{ kind: 'read' }, { kind: 'write' }];
  const slots = { head: 0, tail: 2, command: (at: number) => commands[at], phase: () => PHASE.pending };
  const errors: KvorumError[] = [];
  const connection = {
    replies: { slots },
    scheduleFlush: () => undefined,
    fail: (_token: number, error: KvorumError) => errors.push(error),
  };
  const reads = new RepeatedReads(connection as unknown as RepeatingConnection, () => t.fail('it is repeated'));
  reads.add(0, new KvorumError('checkpoint_corrupt', 'a wrong checksum'), null);
  reads.run();
  t.match(errors, [{ spec: { retry: /^after$/ }, message: /a wrong checksum/ }]);
});
