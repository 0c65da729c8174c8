import { reverting } from '../directed.js';
import { edit, type Mutant } from '../mutant.js';

const plan = reverting([['transfer', { to: 'anybody' }]]);
const test = 'test/unit/api/resp/rewind-pause.test.ts';

export const REWIND_CLIENT_MUTANTS: readonly Mutant[] = [
  {
    name: 'rewind-answers-loading',
    title: 'a rewind refuses commands at once, with an error after which clients repeat their pipeline',
    rule: 'none',
    plan,
    by: ['pipeline-once'],
    edits: [
      edit('api/resp/rewind-wait', 'REWIND_WAIT_MS = 2500', 'REWIND_WAIT_MS = 0'),
      edit('base/errors/cluster-errors', "resp: 'REWINDING'", "resp: 'LOADING'"),
    ],
  },
  {
    name: 'held-commands-reversed',
    title: 'the commands that a rewind has refused run again in reverse order',
    rule: 'none',
    plan,
    by: ['pipeline-order'],
    edits: [edit('api/resp/held-commands', '=> one - other', '=> other - one')],
  },
  {
    name: 'rewind-keeps-results',
    title: 'a repetition with a client id gets the result of a write that a rewind has taken back',
    rule: 'none',
    plan,
    by: ['job-not-abandoned'],
    edits: [edit('state-machine/sessions', 'kept.rewound !== undefined &&', 'false &&')],
  },
  {
    name: 'rewind-forgets-sessions',
    title: 'a rewind forgets the client sessions, so that a write that stays is applied again',
    rule: 'none',
    plan,
    by: ['job-once'],
    edits: [edit('state-machine/sessions', 'rewound: earlier.slice(0, length)', 'seq: 0')],
  },
  {
    name: 'opening-awaits-no-replica',
    title: 'a rewind opens while a replica has writes in flight',
    rule: 'none',
    test,
    edits: [edit('api/revert-steps', 'DRAIN_MS = 2000', 'DRAIN_MS = 0')],
  },
  {
    name: 'overtaken-command-repeated',
    title: 'a command that a rewind has refused runs again behind a later write of its pipeline',
    rule: 'none',
    test,
    edits: [edit('api/resp/held-commands', 'this.#lastWriteIn.size > 0 &&', 'false &&')],
  },
  {
    name: 'pop-overtakes-held-writes',
    title: 'a blocking pop goes on before the writes that a rewind has refused',
    rule: 'none',
    test,
    edits: [edit('replica/streams/blocking/blocked-call', '(this.request.earlier?.size ?? 0) > 0', 'false')],
  },
];
