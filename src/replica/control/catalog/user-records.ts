import { Buffer } from 'node:buffer';
import type { KnownUsers, Token, User } from '../../../access/users.js';
import type { Revision } from '../../../base/brand.js';
import type { KvReader, Operation } from '../../../kv/types.js';
import { itemsUnder, parse, textOf } from '../metadata/records.js';

const USER_PREFIX = 'user/';
const TOKEN_PREFIX = 'token/';
/**
 * The key that every change of users and tokens compares and rewrites, which serializes them. Its value is the
 * replicas' shared secret.
 */
const GUARD = 'users';

/** The revision of the last change of users or tokens; 0 if there was none. */
export function revisionOfUsers(reader: KvReader): Revision {
  return reader.get(GUARD)?.modRevision ?? (0 as Revision);
}

export function readUsers(reader: KvReader): KnownUsers {
  const guard = reader.get(GUARD);
  return {
    secret: guard === undefined ? null : textOf(guard),
    users: Array.from(itemsUnder(reader, USER_PREFIX), ([, item]) => ({
      ...(parse(item) as User),
      created: item.createRevision,
    })),
    tokens: Array.from(itemsUnder(reader, TOKEN_PREFIX), ([, item]) => parse(item) as Token),
  };
}

export interface UserChange {
  readonly put?: readonly User[];
  readonly delete?: readonly string[];
  readonly putTokens?: readonly Token[];
  readonly deleteTokens?: readonly string[];
}

/** Builds the operations of a change of users, which take effect only if the last change is still `revision`. */
export function changeOfUsers(revision: Revision, secret: string, change: UserChange): readonly Operation[] {
  const condition = revision === 0 ? ({ kind: 'absent' } as const) : ({ kind: 'revision', revision } as const);
  const { delete: users = [], deleteTokens = [], put = [], putTokens = [] } = change;
  const value = (record: User | Token): Buffer => Buffer.from(JSON.stringify({ ...record, created: undefined }));
  return [
    { op: 'put', key: GUARD, value: Buffer.from(secret), condition },
    ...put.map((user) => ({ op: 'put', key: USER_PREFIX + user.name, value: value(user) }) as const),
    ...putTokens.map((token) => ({ op: 'put', key: TOKEN_PREFIX + token.id, value: value(token) }) as const),
    ...users.map((name) => ({ op: 'delete', key: USER_PREFIX + name }) as const),
    ...deleteTokens.map((id) => ({ op: 'delete', key: TOKEN_PREFIX + id }) as const),
  ];
}
