import t from 'tap';
import type { ErrorCode } from '../../../../src/base/errors/catalogue.js';
import { KvorumError } from '../../../../src/base/errors/error.js';
import { splitCommand } from '../../../../src/replica/routing/partitioned/command-parts.js';
import { GatheredWrite } from '../../../../src/replica/routing/partitioned/gathered-write.js';

/** The code of a write to two partitions that fail with these codes. */
function codeOf(...codes: readonly [ErrorCode, ErrorCode]): ErrorCode | null {
  const parts = splitCommand({ operations: ['0', '1'].map((key) => ({ op: 'delete', key })) }, Number);
  let code: ErrorCode | null = null;
  const onError = (_token: number, error: KvorumError): void => void (code = error.code);
  const write = new GatheredWrite(
    parts,
    { onPut: () => undefined, onResult: () => undefined, onError },
    0,
    () => undefined,
  );
  for (const [at, each] of codes.entries()) write.onError(at, new KvorumError(each));
  return code;
}

t.test('a write to several partitions is refused only if no partition may have taken it', async (t) => {
  t.equal(codeOf('busy', 'no_leader'), 'busy');
  t.equal(codeOf('busy', 'outcome_unknown'), 'outcome_unknown');
});
