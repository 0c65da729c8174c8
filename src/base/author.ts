import { Buffer, isUtf8 } from 'node:buffer';

/**
 * The author of a write, as the log stores it while the cluster has an archive: the user, the client's name and its
 * address, separated by line feeds, which none of them can contain. A client with a name has no address here.
 */
export type Author = string;

/** The authors of the cluster's own deletions. No client's author lacks the separators. */
export const EXPIRY: Author = 'expiry';
export const EVICTION: Author = 'eviction';

/** The header with which an HTTP client names itself, as CLIENT SETNAME does. */
export const CLIENT_NAME_HEADER = 'x-kvorum-client-name';

/** Redis does not bound a client's name, and every batch repeats it. */
const NAME_CHARACTERS_MAX = 128;

export interface AuthorParts {
  readonly user: string | null;
  readonly client: string | null;
  readonly address: string | null;
}

export function authorOf(user: string | null, client: string, address: string): Author {
  return `${user ?? ''}\n${client.slice(0, NAME_CHARACTERS_MAX)}\n${client === '' ? address : ''}`;
}

/** The log has a client's name with one character for each byte of its HTTP header, which is Latin-1 unless it is UTF-8. */
function decodedName(name: string): string {
  if (!/[^ -~]/.test(name)) return name;
  const bytes = Buffer.from(name, 'latin1');
  // A name that was cut may end inside a character.
  const whole = name.length === NAME_CHARACTERS_MAX ? [0, 1, 2, 3] : [0];
  return (
    whole
      .map((cut) => bytes.subarray(0, bytes.length - cut))
      .find((each) => isUtf8(each))
      ?.toString() ?? name
  );
}

/** Expiry and eviction stand as the name of a client without a user. */
export function partsOf(author: Author | null): AuthorParts {
  if (author === EXPIRY || author === EVICTION) return { user: null, client: author, address: null };
  const [user, client, address] = author?.split('\n') ?? [];
  return { user: user || null, client: client ? decodedName(client) : null, address: address || null };
}

/** A flush or a range deletion in a leaderless keyspace, whose log has only the removals of single keys. */
export interface BulkDeletion {
  /** The cluster time at which the command began, which all its writes share. */
  readonly startMs: number;
  /** The bounds of a range; absent for a flush. */
  readonly detail?: string;
}

/** Begins the fourth line of an author, which names the bulk deletion of its write. It so reaches the log on every route. */
export const DELETION_LINE = '\ndeletes ';
const DETAIL_CHARACTERS_MAX = 300;

export function withDeletion(author: Author | undefined, { detail, startMs }: BulkDeletion): Author {
  const json = JSON.stringify({ startMs, detail: detail?.slice(0, DETAIL_CHARACTERS_MAX) });
  return (author ?? NOBODY) + DELETION_LINE + Buffer.from(json).toString('base64');
}

const NOBODY = authorOf(null, '', '');

export function deletionOf(author: Author | undefined): BulkDeletion | null {
  const line = author?.split('\n')[3]?.slice(DELETION_LINE.length - 1);
  return line === undefined ? null : (JSON.parse(Buffer.from(line, 'base64').toString()) as BulkDeletion);
}

export function withoutDeletion(author: Author | undefined): Author | null {
  const plain = author?.split('\n', 3).join('\n') ?? NOBODY;
  return plain === NOBODY ? null : plain;
}

/** An address without its port, and without the brackets of IPv6. HTTP clients have neither. */
export function hostOfAuthor(address: string): string {
  return /^\[(.*)\]:\d+$/.exec(address)?.[1] ?? /^([^:]*):\d+$/.exec(address)?.[1] ?? address;
}

/** Whether `name` is the author's user, its client's name, or its address with or without the port. */
export function isAuthorNamed(author: Author | null, name: string): boolean {
  const { address, client, user } = partsOf(author);
  if (name === user || name.slice(0, NAME_CHARACTERS_MAX) === client) return true;
  if (
    name.length > NAME_CHARACTERS_MAX / 3 &&
    client === decodedName(Buffer.from(name).toString('latin1', 0, NAME_CHARACTERS_MAX))
  )
    return true;
  // A listener on both IP versions sees an IPv4 client under a mapped address.
  return address !== null && [address, hostOfAuthor(address).replace(/^::ffff:(?=\d+\.)/, '')].includes(name);
}
