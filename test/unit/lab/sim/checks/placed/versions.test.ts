import t from 'tap';
import type { GroupId } from '../../../../../../src/base/brand.js';
import { CURRENT_RELEASE, PREVIOUS_RELEASE, type Release } from '../../../../../../src/base/releases.js';
import type { EngineMessage } from '../../../../../../src/engines/messages.js';
import { BatchBuilder } from '../../../../../../src/kv/batch-builder.js';
import type { Command } from '../../../../../../src/kv/types.js';
import { VersionChecks } from '../../../../../../src/lab/sim/checks/placed/versions.js';
import type { SimProcess } from '../../../../../../src/lab/sim/world/types.js';

const processOf = (release: Release, current = 0, folder: string | null = null): SimProcess =>
  ({ id: 'n1', state: 'down', folder, release, served: { level: { current } } }) as unknown as SimProcess;

function appendOf(command: Command): object {
  const builder = new BatchBuilder();
  builder.addCommand(command);
  return { type: 'appendRequest', entries: [{ kind: 'commands', payload: builder.take() }] };
}

t.test('the feature level neither passes the release of a stopped replica nor falls', async (t) => {
  const checks = new VersionChecks(() => [processOf(PREVIOUS_RELEASE)]);
  checks.onTurn(processOf(CURRENT_RELEASE, PREVIOUS_RELEASE.level));
  t.throws(() => checks.onTurn(processOf(CURRENT_RELEASE, PREVIOUS_RELEASE.level - 1)), /level-never-falls/);
  t.throws(() => checks.onTurn(processOf(CURRENT_RELEASE, CURRENT_RELEASE.level)), /level-supported/);
});

t.test('a data directory that returns after its replacement is held to its own level', async (t) => {
  const checks = new VersionChecks(() => []);
  checks.onTurn(processOf(CURRENT_RELEASE, 3, 'old'));
  checks.onWiped(processOf(CURRENT_RELEASE));
  checks.onTurn(processOf(CURRENT_RELEASE, 4, 'new'));
  t.doesNotThrow(() => checks.onTurn(processOf(CURRENT_RELEASE, 3, 'old')));
  t.throws(() => checks.onTurn(processOf(CURRENT_RELEASE, 2, 'old')), /level-never-falls/);
});

t.test('a message is unreadable for the releases before the one that introduced its content', async (t) => {
  const releases = [PREVIOUS_RELEASE, CURRENT_RELEASE];
  const firstReaders: readonly (readonly [object, Release])[] = [
    [{ type: 'readRoundRequest' }, PREVIOUS_RELEASE],
    [appendOf({ operations: [], level: PREVIOUS_RELEASE.level }), PREVIOUS_RELEASE],
    [appendOf({ operations: [], level: CURRENT_RELEASE.level }), CURRENT_RELEASE],
  ];
  for (const [message, first] of firstReaders) {
    for (const release of releases) {
      const receive = (): void =>
        new VersionChecks(() => []).onReceived(processOf(release), 'app/0' as GroupId, message as EngineMessage);
      if (release.protocol < first.protocol) t.throws(receive, /readable-by-release/);
      else t.doesNotThrow(receive);
    }
  }
});
