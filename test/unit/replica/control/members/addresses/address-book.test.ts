import t from 'tap';
import {
  NO_ADDRESSES,
  STATEMENTS_MAX,
  type AddressEntry,
  type AddressStatement,
} from '../../../../../../src/base/addresses.js';
import { replicaId } from '../../../../../../src/base/brand.js';
import { silentLogger } from '../../../../../../src/base/logger.js';
import { loadTopology } from '../../../../../../src/config/load.js';
import { AddressBook } from '../../../../../../src/replica/control/members/addresses/address-book.js';
import { peersToDial } from '../../../../../../src/replica/control/admission/peers.js';

const [N1, N2, N3] = [replicaId('n1'), replicaId('n2'), replicaId('n3')];

/** The statement of n2 at `port`, after it has left the ports `former`. */
function at(port: number, ...former: readonly number[]): AddressStatement {
  const addresses = (each: number) => ({ ...NO_ADDRESSES, peer: `127.0.0.1:${each}` });
  return { id: N2, version: 1 + former.length, current: addresses(port), former: former.map(addresses) };
}

/** The address book of n1, whose topology lists n2 at `port`. */
function open(port: number, addresses: readonly AddressEntry[] = []) {
  const replicas = [
    { id: N1, peer: '127.0.0.1:1' },
    { id: N2, peer: `127.0.0.1:${port}` },
  ];
  const text = JSON.stringify({ cluster: 'c', memory: true, replicas, keyspaces: { default: {} } });
  const { topology } = loadTopology({ text });
  const storage = {
    addresses,
    recordAddresses: (next: readonly AddressEntry[]): void => void (storage.addresses = next),
  };
  const book = new AddressBook({ self: N1, topology, storage, logger: silentLogger, onChanged: () => undefined });
  const known = { topology, folders: [], memberships: [], introductions: [] };
  /** Returns the ports that n1 then dials. */
  const hear = (statements: readonly AddressStatement[] = [], from = N2, isConnected = false): readonly number[] => {
    book.onStatements(from, statements, () => isConnected);
    book.follow(known);
    return book.toDial(peersToDial(N1, known)).flatMap((peer) => [peer.port, peer.fallback?.port ?? []].flat());
  };
  return { book, hear, storage };
}

t.test('a proxy is the only way to a peer until that peer moves', async (t) => {
  const { hear } = open(90);
  t.strictSame(hear([at(20)]), [90]);
  t.strictSame(hear([at(21, 20)]), [90, 21]);
  t.strictSame(open(90).hear([at(21, 20)]), [90], 'a move before the first contact');
});

t.test('an address that the peer has left is outdated until the file is edited', async (t) => {
  const { hear, storage } = open(20);
  t.strictSame(hear([at(21, 20)]), [21]);
  t.strictSame(open(20, storage.addresses).hear(), [21]);
  const edited = open(30, storage.addresses);
  t.strictSame(edited.hear(), [30]);
  t.strictSame(open(20, edited.storage.addresses).hear(), [20], 'and edited back');
});

t.test('a replica speaks for itself, and others only with a higher version while it is disconnected', async (t) => {
  const { hear } = open(20);
  t.strictSame(hear([at(21, 20)], N3), [21]);
  t.strictSame(hear([at(20)], N3), [21]);
  t.strictSame(hear([at(22, 20, 21)], N3, true), [21]);
  t.strictSame(hear([at(23)]), [23], 'after the loss of its disk');
});

t.test('invalid statements and those of unknown replicas change nothing, and are bounded', async (t) => {
  const { hear, storage } = open(20);
  const unknown = Array.from({ length: 2 * STATEMENTS_MAX }, (_, n) => ({ ...at(40), id: replicaId(`x${n}`) }));
  t.strictSame(hear([...unknown, at(70_000, 20), at(22, 20, 70_000)]), [20]);
  t.strictSame(hear([at(21, 20)]), [21]);
  t.equal(storage.addresses.length, STATEMENTS_MAX);
});

t.test('a contact needs a valid id and address, and lasts until it is dropped', async (t) => {
  const { book, hear, storage } = open(20);
  book.addContact(replicaId('Kvorum kv-client'), 'db3:1');
  book.addContact(replicaId('n4'), `[fe80::1%${'e'.repeat(300)}]:1`);
  book.addContact(N3, 'db3:1');
  hear();
  t.strictSame(open(20, storage.addresses).book.contacts, [N3]);
  book.dropContacts();
  t.strictSame(book.contacts, []);
});
