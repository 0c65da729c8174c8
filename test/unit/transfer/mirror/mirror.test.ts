import { Buffer } from 'node:buffer';
import { EventEmitter, on, once } from 'node:events';
import t, { type Test } from 'tap';
import { KvorumError } from '../../../../src/base/errors/error.js';
import type { WatchEvent, WatchOptions } from '../../../../src/client/client.js';
import { runMirror } from '../../../../src/transfer/mirror/mirror.js';
import { MirrorFeed, type FeedSource } from '../../../../src/transfer/mirror/mirror-feed.js';
import { targetChanged, type MirroredKey, type MirrorTarget } from '../../../../src/transfer/mirror/mirror-target.js';
import { exactly } from '../../../fixtures/patterns.js';

type Step = WatchEvent | KvorumError;

function put(id: string, key: string, synced?: boolean, expiresAtMs: number | null = null): WatchEvent {
  const item = { valueBytes: Buffer.from('v'), revision: 1, expiresAtMs };
  return { id, revision: 1, changes: [{ keyBytes: Buffer.from(key), item }], synced } as unknown as WatchEvent;
}

/** A keyspace whose watches play a script, by their start, and then stay silent. */
function scripted(script: Readonly<Record<string, readonly Step[]>>): FeedSource {
  async function* play({ after = 'state', signal }: WatchOptions): AsyncGenerator<WatchEvent> {
    for (const step of script[after] ?? []) {
      if (step instanceof KvorumError) throw step;
      yield step;
    }
    if (signal?.aborted === false) await once(signal, 'abort');
  }
  return {
    watch: (options) => Object.assign(play(options), { id: null }),
  };
}

function endingWith(t: Test): AbortController {
  const ending = new AbortController();
  t.teardown(() => ending.abort());
  return ending;
}

async function keysOf(pages: AsyncIterable<readonly MirroredKey[]>): Promise<string[]> {
  const keys: string[] = [];
  for await (const page of pages) keys.push(...page.map(({ key }) => key));
  return keys.sort();
}

t.test('a slow target holds the watch back', async (t) => {
  const events = Array.from({ length: 2500 }, (_, at) => put(String(at + 1), `k${at}`));
  const feed = new MirrorFeed(scripted({ 0: events }), '0', endingWith(t).signal);
  for (const [size, position] of [
    [1000, '1000'],
    [1000, '2000'],
    [500, '2500'],
  ]) {
    t.strictSame([(await feed.next()).length, feed.position], [size, position]);
  }
});

/** Runs a mirror, and reports what it does to the target and says. */
function mirrorOf(t: Test, source: FeedSource, overrides: Partial<MirrorTarget>, full = false) {
  const emitter = new EventEmitter();
  const lines = on(emitter, 'line');
  const say = (line: string): void => void emitter.emit('line', line);
  const target: MirrorTarget = {
    name: 'fake',
    open: () => Promise.resolve('old'),
    replace: async (pages, position) => {
      const keys = await keysOf(pages);
      say(`replace ${keys.join()} at ${position()}`);
      return keys.length;
    },
    apply: async (changes, position) => say(`apply ${changes.map(({ key }) => key).join()} at ${position}`),
    check: () => Promise.resolve(),
    close: () => undefined,
    ...overrides,
  };
  const ending = endingWith(t);
  const quiet = (): void => undefined;
  const { signal } = ending;
  const done = runMirror({
    source,
    target,
    full,
    signal,
    onCopied: quiet,
    onApplied: quiet,
    probe: () => Promise.resolve(),
    onOutage: quiet,
    onTrouble: ({ code }) => say(code),
  });
  return { done, ending, line: async () => String((await lines.next()).value) };
}

const STATE = { state: [put('new', 'a', true)] };

t.test('all keys are copied again when the position or the target is of no use', async (t) => {
  const lost = mirrorOf(t, scripted({ ...STATE, old: [new KvorumError('causal_history_lost')] }), {});
  t.strictSame([await lost.line(), await lost.line()], ['causal_history_lost', 'replace a at new']);

  const findings = [targetChanged('emptied')];
  const check = async (): Promise<void> => {
    for (const finding of findings.splice(0)) throw finding;
  };
  const emptied = mirrorOf(t, scripted(STATE), { check });
  t.strictSame(
    [await emptied.line(), await emptied.line()],
    ['mirror_target_changed', 'replace a at new'],
    'with no change in the keyspace',
  );
  emptied.ending.abort();
  await t.resolves(emptied.done);
});

t.test('a transient error is tried again from the position, and a permanent one ends the mirror', async (t) => {
  const failures = [new KvorumError('external_unavailable')];
  const open = async (): Promise<string> => {
    for (const failure of failures.splice(0)) throw failure;
    return 'old';
  };
  const transient = mirrorOf(t, scripted({ old: [put('next', 'b')] }), { open });
  t.strictSame([await transient.line(), await transient.line()], ['external_unavailable', 'apply b at next']);

  const replace = (): Promise<number> => Promise.reject(new KvorumError('external_refused'));
  await t.rejects(
    mirrorOf(t, scripted(STATE), { replace }, true).done,
    { code: exactly('external_refused') },
    'also with --full',
  );
});

t.test('a collection ends the mirror by name, in the first copy and later, unless it is skipped', async (t) => {
  const { changes, ...event } = put('next', 'before', true);
  const item = { type: 'list', valueBytes: Buffer.alloc(0), revision: 2, expiresAtMs: null };
  const typed = { ...event, changes: [...changes, { keyBytes: Buffer.from('jobs'), item }] } as unknown as WatchEvent;
  const source = scripted({ state: [typed], old: [typed] });
  const apply = async (): Promise<void> => void t.fail('no part of the revision is applied');
  for (const full of [true, false]) {
    await t.rejects(mirrorOf(t, source, { apply }, full).done, {
      code: exactly('usage'),
      message: /The key jobs holds a list/,
    });
  }
  const skipped: string[] = [];
  const feed = new MirrorFeed(source, 'old', endingWith(t).signal, (key, type) => void skipped.push(`${type} ${key}`));
  t.strictSame(
    (await feed.next()).map(({ key, value }) => [key, value === null]),
    [
      ['before', false],
      ['jobs', true],
    ],
    'a string that the collection has replaced is deleted',
  );
  t.strictSame(skipped, ['list jobs']);
});
