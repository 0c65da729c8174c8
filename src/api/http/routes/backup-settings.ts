import { createHash } from 'node:crypto';
import { checkedUsers, savedUser } from '../../../backup/access.js';
import { optionsOf, type ClusterSettings, type SavedKeyspace } from '../../../backup/settings.js';
import { KvorumError } from '../../../base/errors/error.js';
import { DENIALS_LEVEL } from '../../../kv/feature-level.js';
import { historyText } from '../../../replica/routing/position/text.js';
import type { Router } from '../../../replica/router.js';
import { refuseFirstFrom } from '../../first-user.js';
import type { Exchange } from '../exchange.js';
import type { Field } from '../schema/fields.js';
import { member } from '../format/json.js';
import { route, type RouteSpec } from '../route.js';
import * as part from '../schema/json-schema.js';
import { usersOf } from './users.js';

/** The socket timeout for reading the settings: longer than a read of the system group takes to fail. */
const SETTINGS_MS = 60_000;

/**
 * Catches up with the system group. Resolves to false if it has no quorum, since keyspaces of other engines can be
 * backed up without one.
 */
function catchUp({ system }: Router): Promise<boolean> {
  return new Promise((resolve) => {
    if (system === undefined) resolve(true);
    else system.group.read('linearizable', { onReadable: () => resolve(true), onError: () => resolve(false) }, 0);
  });
}

/** A cluster that has just started is about to reach its level, unless it waits for a replica. */
function takesDenials({ featureLevel: level }: Router): boolean {
  if (level === undefined) return false;
  return level.current >= DENIALS_LEVEL || (level.supported >= DENIALS_LEVEL && level.waitsFor.length === 0);
}

function settingsOf(router: Router, current: boolean): ClusterSettings {
  const { secret = null, tokens = [], users = [] } = router.system?.users.known ?? {};
  const keyspaces = router.keyspaces.flatMap(({ leaderless, lineage, name, partitions }): [string, SavedKeyspace][] => {
    const config = router.configOf(name);
    if (config === undefined) return [];
    const options = {
      ...optionsOf({ ...config, partitions: partitions?.groups.length ?? 1 }),
      ...(leaderless && { conflicts: leaderless.conflicts }),
    };
    const isKnown = lineage !== undefined && lineage.history.cluster !== null;
    const database = router.databases?.findIndex((keyspace) => keyspace?.name === name) ?? -1;
    const saved = { options, ...(database !== -1 && { database }) };
    return [[name, { ...saved, ...(isKnown && { lineage: historyText(lineage.history) }) }]];
  });
  const redis = [...(router.system?.settings.stored ?? [])].flatMap(([name, { value }]) =>
    value === null ? [] : [[name, value] as const],
  );
  return {
    keyspaces: Object.fromEntries(keyspaces),
    ...(redis.length > 0 && { redis: Object.fromEntries(redis) }),
    protected: router.access?.isOpen === false,
    access: {
      // Only a hash of the replicas' shared secret leaves the cluster.
      realm: secret === null ? null : createHash('sha256').update(`realm ${secret}`).digest('hex').slice(0, 32),
      current,
      ...(takesDenials(router) && { takes_denials: true }),
      users: users.map(({ created: _created, ...user }) => savedUser(user)),
      tokens,
    },
  };
}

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
  const isOpen = router.access?.isOpen !== false;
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
    needs: 'admin',
    isAudited: true,
    tag: 'admin',
    summary: 'The settings that a backup holds: keyspace options, users and tokens',
    description: 'The answer has the hashes of passwords and tokens.',
    response: part.responses([400, 503], {
      200: part.json('As src/backup/FORMAT.md describes it', {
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
