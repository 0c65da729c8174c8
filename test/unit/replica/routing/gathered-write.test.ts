import t from 'tap';
import { revision } from '../../../../src/base/brand.js';
import type { ErrorCode } from '../../../../src/base/errors/catalogue.js';
import { KvorumError } from '../../../../src/base/errors/error.js';
import type { Reply } from '../../../../src/commands/types.js';
import { splitCommand } from '../../../../src/replica/routing/partitioned/command-parts.js';
import { GatheredWrite } from '../../../../src/replica/routing/partitioned/gathered-write.js';

/** The code of a write to two partitions that fail with these codes, or give these replies. */
function codeOf(...codes: readonly (ErrorCode | Reply)[]): ErrorCode | null {
  const parts = splitCommand({ operations: ['0', '1'].map((key) => ({ op: 'delete', key })) }, Number);
  let code: ErrorCode | null = null;
  const onError = (_token: number, error: KvorumError): void => void (code = error.code);
  const write = new GatheredWrite(
    parts,
    { onPut: () => undefined, onResult: () => undefined, onError },
    0,
    () => undefined,
    () => undefined,
  );
  for (const [at, each] of codes.entries()) {
    if (typeof each === 'string') write.onError(at, new KvorumError(each));
    else write.onResult(at, { revision: revision(1), operations: [], error: null, duplicate: false, replies: [each] });
  }
  return code;
}

t.test('a write to several partitions is refused only if no partition may have taken it', async (t) => {
  t.equal(codeOf('busy', 'no_leader'), 'busy');
  t.equal(codeOf('busy', 'outcome_unknown'), 'outcome_unknown');
});

t.test('a call that is too large for only some partitions is reported neither as done nor as refused', async (t) => {
  const refusal = { error: 'ERR Request too large: it writes too much. Nothing was changed. Split it' };
  t.equal(codeOf({ status: 'OK' }, refusal), 'outcome_unknown');
  t.equal(codeOf(refusal, { status: 'OK' }), 'outcome_unknown');
  t.equal(codeOf(refusal, refusal), null);
});
