import { checkedUsers } from '../../../transfer/backup/format/access.js';
import { KvorumError } from '../../../base/errors/error.js';
import { catchUp, settingsOf } from '../../cluster-settings.js';
import { refuseFirstFrom } from '../../first-user.js';
import type { Exchange } from '../exchange.js';
import type { Field } from '../schema/fields.js';
import { member } from '../format/json.js';
import { route, type RouteSpec } from '../route.js';
import * as part from '../schema/json-schema.js';
import { usersOf } from './users.js';

/** The socket timeout for reading the settings: longer than a read of the system group takes to fail. */
const SETTINGS_MS = 60_000;

function records(name: string): Field<unknown> {
  return {
    body: { [name]: { ...part.OBJECTS, writeOnly: true, description: 'As GET /admin/backup/settings lists them' } },
    isNeeded: true,
    read: (_exchange, body) => (body === null ? undefined : member(body, name)),
  };
}

function restoreUsers(exchange: Exchange, users: unknown, tokens: unknown): void {
  const { router } = exchange;
  const control = usersOf(router);
  const { isOpen } = router.access;
  if (!isOpen && control.known.users.length === 0) {
    throw new KvorumError('starting', 'The user of the topology is still being created');
  }
  const { localAddress, remoteAddress } = exchange.request.raw.socket;
  refuseFirstFrom(remoteAddress, localAddress, isOpen);
  const saved = checkedUsers(users, tokens);
  const added = control.add(saved.users, saved.tokens);
  exchange.jsonLater(added.then(() => ({ users: saved.users.length, tokens: saved.tokens.length })));
}

export const BACKUP_SETTINGS_ROUTES: readonly RouteSpec[] = [
  route('GET', '/admin/backup/settings', {
    id: 'backupSettings',
    needs: 'backup',
    isAudited: true,
    tag: 'admin',
    summary: 'The settings that a backup holds: keyspace options, users and tokens',
    description: 'The answer has the hashes of passwords and tokens.',
    response: part.responses([400, 503], {
      200: part.json('As src/transfer/backup/FORMAT.md describes it', {
        keyspaces: { type: 'object' },
        redis: part.maybe({ type: 'object' }),
        protected: { ...part.FLAG, description: 'Clients need a user' },
        access: { type: 'object' },
      }),
    }),
    handle: (exchange) => {
      exchange.extendTimeout(SETTINGS_MS);
      exchange.later(catchUp(exchange.router), (current) => {
        exchange.checkRights();
        exchange.json(200, settingsOf(exchange.router, current));
      });
    },
  }),
  route('POST', '/admin/restore/users', {
    id: 'restoreUsers',
    needs: 'admin',
    tag: 'admin',
    summary: 'Add users and tokens of a backup',
    description:
      'Users and tokens that already exist stay unchanged, so the request may be repeated. The first users of a cluster include an administrator, and are added over the loopback interface.',
    fields: { users: records('users'), tokens: records('tokens') },
    bodyBytes: 'batch',
    response: part.responses([400, 403, 404, 409, 413, 415, 503, 504], {
      200: part.json('All exist', { users: part.COUNT, tokens: part.COUNT }),
    }),
    handle: (exchange, { tokens, users }) => restoreUsers(exchange, users, tokens),
  }),
];
