import t from 'tap';
import { ByteWriter } from '../../../../../src/kv/byte-writer.js';
import type { Command } from '../../../../../src/kv/types.js';
import { readChunk, ReceiptAssembler, withReceipt } from '../../../../../src/replica/groups/execution/receipt.js';
import {
  decodeRequest,
  encodeRequest,
  withoutSentSources,
} from '../../../../../src/replica/groups/execution/request.js';
import { BatchBuilder, countCommands } from '../../../../../src/state-machine/index.js';
import { call, calls, script, textOf } from '../../../../fixtures/replica/scripts.js';

const SOURCE = `return 1 -- ${'x'.repeat(1000)}`;

function batchOf(...commands: readonly Command[]): Uint8Array {
  const builder = new BatchBuilder();
  for (const command of commands) builder.addCommand(command);
  return builder.take();
}

t.test('a request carries each source once, also for the commands that remain after a failover', async (t) => {
  const first = calls(script(SOURCE)) as Required<Command>;
  const sent = new Set([script(SOURCE).script?.sha ?? '']);
  const again = { operations: [], calls: withoutSentSources(first.calls, sent) };
  const payload = encodeRequest(2 ** 50, 2, batchOf(first, again, again));
  t.ok(payload.length < 2 * SOURCE.length);
  const request = decodeRequest(payload);
  t.equal(request?.ticket, 2 ** 50);
  t.strictSame(
    request?.commands.map(({ command }) =>
      textOf(('calls' in command ? command.calls : undefined)?.list[0]?.args ?? null),
    ),
    [`${SOURCE} 0`],
  );
});

t.test('a request that is cut short, or has no command left, is malformed', async (t) => {
  const batch = batchOf(calls(script('return 1')));
  const payload = encodeRequest(1, 0, batch);
  for (let length = 1; length < payload.length; length++) t.equal(decodeRequest(payload.slice(0, length)), null);
  t.equal(decodeRequest(encodeRequest(1, 1, batch)), null);
});

t.test('a long receipt precedes its commands in chunks, and replaces the chunks of an abandoned one', async (t) => {
  const answers = [null, { replies: [new Uint8Array(5 * 1024 * 1024).fill(7), 1], published: [] }];
  const commands = batchOf(calls(call('incr', 'a')), calls(call('incr', 'b')));
  const payloads = withReceipt({ ticket: 9, answers }, commands, new ByteWriter());
  t.strictSame(payloads.map(countCommands), [0, 2]);
  const assembler = new ReceiptAssembler();
  const receipts = [...payloads.slice(0, 1), ...payloads]
    .flatMap((payload) => readChunk(payload) ?? [])
    .map((chunk) => assembler.add(chunk));
  t.strictSame(
    receipts.map((receipt) => receipt?.ticket),
    [undefined, undefined, 9],
  );
  t.ok(textOf(receipts[2]?.answers[1]?.replies ?? null) === textOf(answers[1]?.replies ?? null));
});
