/** The recorded logs replay with the digests, charges and replies that the build which wrote them gave. */
import { mock } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import t from 'tap';
import { commandsOf, commandText } from '../../../src/cli/commands/stored-text.js';
import { CHUNK_COMMANDS } from '../../../src/commands/chunks.js';
import { PRIVATE_COMMANDS } from '../../../src/commands/private-calls.js';
import { isError } from '../../../src/commands/replies.js';
import { REVERT_COMMANDS } from '../../../src/commands/revert-calls.js';
import { UNDO_COMMANDS } from '../../../src/commands/undo-calls.js';
import { CALLS } from '../../../src/commands/table.js';
import { DirectWrites } from '../../../src/kv/collections/direct-writes.js';
import { ADMISSION_LEVEL } from '../../../src/kv/feature-level.js';
import { KvStateMachine } from '../../../src/state-machine/index.js';
import { effort } from '../../fixtures/effort.js';
import { MapBase } from '../../unit/kv/support.js';
import { applyEntry, NO_CHECKPOINT, readRecordings, type RecordedLog } from './recording.js';

const LOGS = readRecordings();
/** The calls that had a reply other than an error, as `name level`. */
const succeeded = new Set<string>();

/** Records the attempts to edit a tree in place. */
const selections = mock.method(DirectWrites.prototype, 'select').mock;

/** Replays a log, and describes its first entry with another outcome than the recorded one. */
function firstDifference({ entries, level }: RecordedLog): object | null {
  const machine = KvStateMachine.open(NO_CHECKPOINT, null);
  for (const [index, { outcome: recorded, payload }] of entries.entries()) {
    const commands = commandsOf(payload, false) ?? [];
    selections.resetCalls();
    const found = applyEntry(machine, payload, (position, { replies = [] }) => {
      for (const [at, reply] of replies.entries()) {
        if (!isError(reply)) succeeded.add(`${commands[position]?.calls?.list[at]?.name} ${level}`);
      }
    });
    // An edit in place has other charges. From ADMISSION_LEVEL on they only pace the apply loop, which needs their magnitude.
    const mayDiffer = level >= ADMISSION_LEVEL && selections.callCount() > 0;
    const isAlike = mayDiffer && found.work <= 3 * recorded.work && recorded.work <= 3 * found.work;
    if (isDeepStrictEqual(isAlike ? { ...found, work: recorded.work } : found, recorded)) continue;
    return { index, entry: commands.map(commandText).join('; ').slice(0, 300), found, recorded };
  }
  return null;
}

t.test('each entry has its recorded outcome; a change needs a new feature level', async (t) => {
  for (const log of LOGS) t.equal(firstDifference(log), null, log.name);
  selections.restore();
});

t.test('each command has a record', async (t) => {
  const levels = [...new Set(LOGS.map(({ level }) => level))];
  // PFSELFTEST reads no key, and is slow. No log holds `chunk.merge`: a merge batch carries its effects.
  const specs = [
    ...CALLS.values(),
    ...CHUNK_COMMANDS,
    ...PRIVATE_COMMANDS,
    ...REVERT_COMMANDS,
    ...UNDO_COMMANDS,
  ].filter(({ name }) => name !== 'pfselftest' && name !== 'chunk.merge');
  const missing = specs.flatMap(({ level: first, name, writes }) => {
    const recorded = levels.filter((level) => level >= first);
    return (writes && recorded.length === 0 ? [first] : recorded)
      .map((level) => `${name} ${level}`)
      .filter((call) => !succeeded.has(call));
  });
  t.strictSame(missing, [], 'add calls to calls.ts, and record their level as CONTRIBUTING.md describes');
});

t.test('a member at which no client waits for the replies reaches the same states', async (t) => {
  for (const { entries, name } of LOGS.filter(({ level }) => level >= ADMISSION_LEVEL)) {
    const machine = KvStateMachine.open(NO_CHECKPOINT, null);
    for (const { payload } of entries) machine.applyBatch(payload, null);
    t.equal(machine.digest(), entries.at(-1)?.outcome.digest, name);
  }
});

t.test('a follower that restarts from checkpoints reaches the same states with the same work', async (t) => {
  for (const { entries, level, name } of LOGS.filter((_, at) => at % effort(7, 1) === 0)) {
    const base = new MapBase();
    let machine = KvStateMachine.open(base, null);
    let work = 0;
    for (const [index, { payload }] of entries.entries()) {
      const before = machine.work;
      machine.applyBatch(payload, null);
      work += machine.work - before;
      if (index % 16 !== 0) continue;
      const frozen = machine.freeze();
      base.flush(frozen);
      machine = KvStateMachine.open(base, frozen.meta);
    }
    const recordedWork = entries.reduce((sum, { outcome }) => sum + outcome.work, 0);
    t.equal(machine.digest(), entries.at(-1)?.outcome.digest, name);
    // From this level on no budget applies to an entry, and a read whose reply nobody wants stops early.
    if (level < ADMISSION_LEVEL) t.equal(work, recordedWork, name);
  }
});
