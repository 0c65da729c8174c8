import { readdressing } from '../directed.js';
import { edit, type Mutant } from '../mutant.js';

const BOOK = 'replica/control/members/addresses/address-book';

/** Bugs in following a replica to a new address. */
export const ADDRESS_MUTANTS: readonly Mutant[] = [
  {
    name: 'move-not-followed',
    title: 'peers keep dialling the address in their topology',
    rule: 'M5',
    mixed: true,
    by: ['liveness'],
    plan: readdressing([['readdress', { target: 'leader', restartMs: 2, otherDownMs: 0 }]]),
    edits: [edit(BOOK, 'return [...peers.values()];', 'return configured;')],
  },
  {
    name: 'move-forgotten',
    title: 'a restart loses the addresses that peers have stated',
    rule: 'M5',
    test: 'test/unit/replica/control/members/addresses/address-book.test.ts',
    edits: [edit(BOOK, 'storage.recordAddresses(entries);', '')],
  },
];
