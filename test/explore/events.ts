/** The actions and mistakes of an operator: when each makes sense, and what it does to a world. */
import { admitNewDisk } from './advice.js';
import { checkServesLeaderless, MEETING_MS } from './checks.js';
import { emptyDisk, type Host } from './host.js';
import { addUsed, clone, crossAddress, mountForeignDisk, rewind, rewindMajority } from './mistakes.js';
import { addMember, editFiles, listKeyspaces, newHost, recover, removeMember, swapDisk } from './procedures.js';
import { advance } from './stages.js';
import { DEAD_PORT, isLeaderless, SHAPES, withPort, type KeyspaceName, type Shape } from './topologies.js';
import type { World } from './world.js';

/** What is known of a world without running it. */
export interface Sketch {
  readonly shape: Shape;
  readonly members: readonly string[];
  /** The member that the operator has stopped. */
  readonly down: string | null;
  /** The events so far. */
  readonly past: readonly string[];
}

export interface Event {
  /** The sketch after the event; null if the event makes no sense in this one. */
  after(sketch: Sketch): Sketch | null;
  /** Resolves to false if the cluster refuses the event, which ends the sequence early. */
  run(world: World): Promise<boolean | void>;
  /** Set if the next event follows at once, while a membership change is pending. */
  readonly leavesPending?: true;
}

/** What a move adds to a port. */
const MOVE_PORTS = 100;

const had = ({ past }: Sketch, pattern: RegExp): boolean => past.some((name) => pattern.test(name));
const has = (sketch: Sketch, ...ids: readonly string[]): boolean => ids.every((id) => sketch.members.includes(id));
const runs = (sketch: Sketch, ...ids: readonly string[]): boolean =>
  has(sketch, ...ids) && !ids.includes(sketch.down ?? '');
const started = (sketch: Sketch, id: string): Sketch => (sketch.down === id ? { ...sketch, down: null } : sketch);
const hasSystem = (sketch: Sketch): boolean => sketch.shape !== 'leaderless' || had(sketch, /^first-vote/);
const hasSpare = ({ members }: Sketch): boolean => members.length > 2;
const mayAdd = (sketch: Sketch): boolean =>
  hasSystem(sketch) && !had(sketch, /^(begin-)?(add(-used|-learner)?$|replace)/);
const added = (sketch: Sketch): Sketch => ({ ...sketch, members: [...sketch.members, 'n4'] });
const without = (sketch: Sketch, id: string): Sketch => ({
  ...started(sketch, id),
  members: sketch.members.filter((each) => each !== id),
});

/** Builds an event that changes nothing in the sketch. */
function when(isPossible: (sketch: Sketch) => boolean, run: Event['run']): Event {
  return { after: (sketch) => (isPossible(sketch) ? sketch : null), run };
}

function each(verb: string, ids: readonly string[], eventOf: (id: string) => Event): Record<string, Event> {
  return Object.fromEntries(ids.map((id) => [`${verb}:${id}`, eventOf(id)]));
}

async function readdress(host: Host): Promise<void> {
  await host.stop();
  host.port += MOVE_PORTS;
  host.file = withPort(host.file, host.id, host.port);
  host.isSound = false;
}

const MACHINES: Record<string, Event> = {
  ...each('stop', ['n1', 'n3', 'n4'], (id) => ({
    after: (sketch) => (has(sketch, id) && sketch.down === null ? { ...sketch, down: id } : null),
    run: (world) => world.host(id).stop(),
  })),
  ...each('start', ['n1', 'n3', 'n4'], (id) => ({
    after: (sketch) => (sketch.down === id ? started(sketch, id) : null),
    run: (world) => world.host(id).start(),
  })),
  ...each('wipe', ['n1', 'n3', 'n4'], (id) => ({
    after: (sketch) => (has(sketch, id) && sketch.members.length > 1 ? started(sketch, id) : null),
    run: async (world) => {
      await swapDisk(world, world.host(id), emptyDisk('ours'));
      await admitNewDisk(world, world.host(id));
    },
  })),
  'wipe:majority': {
    after: (sketch) =>
      has(sketch, 'n1', 'n2', 'n3') && !had(sketch, /^(wipe|rewind|foreign-disk)/) ? started(sketch, 'n1') : null,
    run: async (world) => {
      const hosts = [world.host('n1'), world.host('n2')];
      for (const host of hosts) await host.stop();
      for (const host of hosts) await swapDisk(world, host, emptyDisk('ours'));
    },
  },
  // The manual allows an outdated topology on a new disk.
  'reinstall:n1': {
    after: (sketch) => (has(sketch, 'n1', 'n2') && had(sketch, /^declare/) ? started(sketch, 'n1') : null),
    run: (world) => {
      const host = world.host('n1');
      host.file = { ...host.file, keyspaces: host.file.keyspaces.filter((name) => name !== 'late') };
      return swapDisk(world, host, emptyDisk('ours'));
    },
  },
  // A new host at another address, with a file that leads to one member only.
  'rehost:n3': {
    after: (sketch) =>
      has(sketch, 'n1', 'n2', 'n3') && !had(sketch, /^(move|rewind-moved|rehost)/) ? started(sketch, 'n3') : null,
    run: async (world) => {
      const host = world.host('n3');
      await readdress(host);
      host.file = withPort(host.file, 'n2', DEAD_PORT);
      await swapDisk(world, host, emptyDisk('ours'));
    },
  },
  ...each('move', ['n1', 'n3'], (id) => ({
    after: (sketch) => (has(sketch, id) && !had(sketch, /^(move|rewind-moved|rehost)/) ? started(sketch, id) : null),
    run: async (world) => {
      const host = world.host(id);
      await readdress(host);
      await host.start();
    },
  })),
};

const ADD: Event = {
  after: (sketch) => (mayAdd(sketch) ? added(sketch) : null),
  run: (world) => addMember(world, newHost(world), 'voter'),
};

function removal(id: string): Event {
  return {
    after: (sketch) =>
      hasSystem(sketch) && has(sketch, id) && hasSpare(sketch) && (sketch.down ?? id) === id
        ? without(sketch, id)
        : null,
    run: (world) => removeMember(world, world.host(id)),
  };
}

const REPLACE: Event = {
  after: (sketch) => (mayAdd(sketch) && has(sketch, 'n3') ? added(without(sketch, 'n3')) : null),
  run: (world) => addMember(world, newHost(world), 'voter', world.host('n3')),
};

/** A change of which only the intent is recorded. A leaving replica stays in the sketch, as events may strike it. */
function begun(change: Event): Event {
  return {
    after: (sketch) => {
      const members = change.after(sketch)?.members;
      return members === undefined ? null : { ...sketch, members: [...new Set([...sketch.members, ...members])] };
    },
    run: (world) => change.run(world),
    leavesPending: true,
  };
}

const MEMBERS: Record<string, Event> = {
  add: ADD,
  'add-learner': { ...ADD, run: (world) => addMember(world, newHost(world), 'learner') },
  ...each('remove', ['n1', 'n3'], removal),
  'replace:n3': REPLACE,
  'recover:n1': {
    after: (sketch) =>
      hasSystem(sketch) && has(sketch, 'n1') && sketch.members.length > 1
        ? { ...sketch, members: ['n1'], down: null }
        : null,
    run: (world) => recover(world, world.host('n1')),
  },
  'begin-add': begun(ADD),
  ...each('begin-remove', ['n1', 'n3'], (id) => begun(removal(id))),
  'begin-replace:n3': begun(REPLACE),
  advance: { ...when(({ past }) => /^(begin-|advance)/.test(past.at(-1) ?? ''), advance), leavesPending: true },
};

const mayDeclare = (sketch: Sketch): boolean => sketch.shape !== 'leaderless' && !had(sketch, /^declare/);
const lastListing = ({ past }: Sketch): string => past.findLast((name) => /^(un|re)list/.test(name)) ?? '';
const mayUnlist = (sketch: Sketch): boolean => sketch.shape === 'mixed' && !lastListing(sketch).startsWith('unlist');
const mayEditEntry = (sketch: Sketch): boolean => has(sketch, 'n1', 'n3') && !had(sketch, /-entry|^misaddress/);
const withLate = (names: readonly KeyspaceName[]): readonly KeyspaceName[] => [...names, 'late'];
const exceptOrders = (names: readonly KeyspaceName[]): readonly KeyspaceName[] =>
  names.filter((name) => name !== 'orders');

function editKeyspacesOfN1(world: World, edit: typeof withLate): Promise<void> {
  return editFiles(world, [world.host('n1')], (file) => ({ ...file, keyspaces: edit(file.keyspaces) }));
}

function editEntryAtN1(world: World, id: string, port: number | null): Promise<void> {
  world.host('n1').isSound = false;
  return editFiles(world, [world.host('n1')], (file) => withPort(file, id, port));
}

const FILES: Record<string, Event> = {
  'declare:n1': when(
    (sketch) => mayDeclare(sketch) && has(sketch, 'n1'),
    async (world) => {
      await editKeyspacesOfN1(world, withLate);
      world.keyspaces = withLate(world.keyspaces);
    },
  ),
  'declare:all': when(mayDeclare, (world) => listKeyspaces(world, withLate(world.keyspaces))),
  'unlist:n1': when(
    (sketch) => mayUnlist(sketch) && has(sketch, 'n1') && sketch.members.length > 1,
    (world) => editKeyspacesOfN1(world, exceptOrders),
  ),
  'unlist:all': when(mayUnlist, (world) => listKeyspaces(world, exceptOrders(world.keyspaces))),
  'unlist-voting': when(mayUnlist, (world) => listKeyspaces(world, world.keyspaces.filter(isLeaderless))),
  relist: when(
    (sketch) => /^unlist(:all|-voting)/.test(lastListing(sketch)),
    (world) => {
      world.isRelisted = true;
      return listKeyspaces(world, [...new Set([...SHAPES[world.shape], ...world.keyspaces])]);
    },
  ),
  'first-vote': when(
    (sketch) => !hasSystem(sketch),
    (world) =>
      listKeyspaces(world, [...world.keyspaces, 'orders'], async (host) => {
        if (world.healthyMajority.includes(host)) await checkServesLeaderless(world, host);
      }),
  ),
  'drop-entry:n1': when(mayEditEntry, (world) => editEntryAtN1(world, 'n3', null)),
  'drop-entry:all': {
    after: (sketch) => (!mayEditEntry(sketch) ? null : hasSystem(sketch) ? sketch : without(sketch, 'n3')),
    run: async (world) => {
      // Without a system group, this edit is how a replica is removed.
      if (world.shape === 'leaderless' && world.keyspaces.every(isLeaderless)) {
        await world.retire(world.host('n3'));
        world.ledger.onDiskLost(world.disksOf());
      }
      await editFiles(
        world,
        world.staying.filter(({ id }) => id !== 'n3'),
        (file) => withPort(file, 'n3', null),
      );
    },
  },
  'add-entry:n1': when(mayEditEntry, (world) => editEntryAtN1(world, 'n9', DEAD_PORT)),
  'misaddress:n1': when(mayEditEntry, (world) => editEntryAtN1(world, 'n3', DEAD_PORT)),
};

const mayClone = (sketch: Sketch, ...ids: readonly string[]): boolean =>
  runs(sketch, ...ids) && !had(sketch, /^(clone|twin)/);
const mayRewind = (sketch: Sketch): boolean => hasSpare(sketch) && !had(sketch, /^rewind/);
const mayMeet = (sketch: Sketch): boolean => !had(sketch, /^foreign|^add-used/);

const STRANGERS: Record<string, Event> = {
  'clone:n3': when(
    (sketch) => mayClone(sketch, 'n3'),
    (world) => clone(world, ['n3'], 'own'),
  ),
  'twin:n3': when(
    (sketch) => mayClone(sketch, 'n3'),
    (world) => clone(world, ['n3'], 'original'),
  ),
  'twin:majority': when(
    (sketch) => mayClone(sketch, 'n1', 'n2'),
    (world) => clone(world, ['n1', 'n2'], 'original'),
  ),
  'rewind:n3': {
    after: (sketch) => (mayRewind(sketch) && has(sketch, 'n3') ? started(sketch, 'n3') : null),
    run: (world) => rewind(world, world.host('n3')),
  },
  'rewind-moved:n3': {
    after: (sketch) => (mayRewind(sketch) && has(sketch, 'n3') && !had(sketch, /^move/) ? started(sketch, 'n3') : null),
    run: async (world) => {
      await readdress(world.host('n3'));
      await rewind(world, world.host('n3'));
    },
  },
  'rewind:majority': {
    after: (sketch) => (mayRewind(sketch) && has(sketch, 'n1', 'n2') ? started(sketch, 'n1') : null),
    run: rewindMajority,
  },
  'foreign-disk:n3': {
    after: (sketch) => (mayMeet(sketch) && has(sketch, 'n3') ? started(sketch, 'n3') : null),
    run: (world) => mountForeignDisk(world, world.host('n3')),
  },
  'foreign-empty:n3': when(mayMeet, (world) => crossAddress(world, 'empty')),
  'foreign-running:n3': when(mayMeet, (world) => crossAddress(world, 'running')),
  'add-used': { after: (sketch) => (mayMeet(sketch) ? ADD.after(sketch) : null), run: addUsed },
  'return:n3': when(
    (sketch) => had(sketch, /^recover/) && !had(sketch, /^return/),
    async (world) => {
      await world.host('n3').start();
      await world.wait(MEETING_MS);
    },
  ),
};

export const EVENTS: Readonly<Record<string, Event>> = { ...MACHINES, ...MEMBERS, ...FILES, ...STRANGERS };
