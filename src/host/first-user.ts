import { constants } from 'node:fs';
import { open, readFile, rename, rm } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { hashPassword, type PasswordHash } from '../access/secrets.js';
import type { User } from '../access/users.js';
import { KvorumError, toKvorumError } from '../base/errors/error.js';
import type { Logger } from '../base/logger.js';
import { OUTER_SPACE, secretIn } from '../base/text-encoding.js';
import { clearInterval, setInterval } from '../base/timers.js';
import type { Topology } from '../config/topology.js';
import type { UserControl } from '../replica/system-control.js';

/** Name of the request file that `kvorum user reset-admin` writes to a replica's data directory. */
const RESET_FILE = 'RESET-ADMIN';
const RESET_CHECK_MS = 1000;
const RESET_BYTES_MAX = 4096;

/** Builds the administrator configured in the topology, or null if no password is set. Rejects with config_invalid. */
export async function userOfTopology(
  { auth, file }: Pick<Topology, 'auth' | 'file'>,
  logger: Logger,
): Promise<User | null> {
  const password =
    auth.password ??
    (auth.passwordFile === null ? null : await passwordIn(resolve(dirname(file ?? '.'), auth.passwordFile), logger));
  return password === null ? null : administrator(auth.user, await hashPassword(password));
}

function administrator(name: string, password: PasswordHash): User {
  return { name, password, grants: [{ role: 'admin' }] };
}

async function passwordIn(path: string, logger: Logger): Promise<string> {
  let password: string;
  try {
    password = secretIn(await readFile(path));
  } catch (error) {
    const { message } = toKvorumError(error);
    throw new KvorumError('config_invalid', `auth.passwordFile cannot be read: ${message}`, { cause: error });
  }
  if (password.trim() !== password) logger.warn('password_with_space', { detail: `${path}: ${OUTER_SPACE}` });
  if (Buffer.byteLength(password) >= 8 && Buffer.byteLength(password) <= 512) return password;
  throw new KvorumError('config_invalid', `auth.passwordFile: the first line of ${path} must have 8 to 512 bytes`);
}

/**
 * Writes an admin reset request, which the replica executes while running or at its next start. No authentication is
 * needed: whoever can write to the data directory already controls the replica.
 */
export async function requestAdminReset(directory: string, name: string, password: string): Promise<string> {
  const path = join(directory, RESET_FILE);
  const text = JSON.stringify(administrator(name, await hashPassword(password)));
  const whole = `${path}.new`;
  await rm(whole, { force: true });
  const file = await open(whole, constants.O_WRONLY | constants.O_CREAT | constants.O_EXCL, 0o600);
  try {
    await file.writeFile(text);
    await file.sync();
  } finally {
    await file.close();
  }
  await rename(whole, path);
  return path;
}

/** Polls the data directory for an admin reset request, executes it, and then deletes the file. */
export class AdminReset {
  readonly #path: string;
  readonly #users: UserControl | null;
  readonly #logger: Logger;
  readonly #timer = setInterval(() => void this.#poll(), RESET_CHECK_MS).unref();
  #polling = false;

  /** `users` is null if the cluster does not store users. */
  constructor(directory: string, users: UserControl | null, logger: Logger) {
    this.#path = join(directory, RESET_FILE);
    this.#users = users;
    this.#logger = logger;
  }

  async #poll(): Promise<void> {
    if (this.#polling) return;
    this.#polling = true;
    try {
      const user = await this.#read();
      if (user !== null) await this.#reset(user);
    } catch (error) {
      this.#logger.warn('admin_reset_failed', { detail: toKvorumError(error).message, file: this.#path });
    }
    this.#polling = false;
  }

  async #read(): Promise<User | null> {
    // Symlinks are not followed: only a file in the data directory itself proves write access to it.
    const file = await open(this.#path, constants.O_RDONLY | constants.O_NOFOLLOW).catch((error: unknown) => {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
      throw error;
    });
    if (file === null) return null;
    try {
      if ((await file.stat()).size > RESET_BYTES_MAX)
        throw new KvorumError('bad_request', 'The admin reset file is too large');
      const { name, password } = JSON.parse(await file.readFile('utf8')) as User;
      if (password !== null) return administrator(name, password);
      throw new KvorumError('bad_request', 'The admin reset file contains no password');
    } finally {
      await file.close();
    }
  }

  async #reset(user: User): Promise<void> {
    if (this.#users === null) {
      throw new KvorumError(
        'unsupported_operation',
        'This cluster stores no users: change auth.password in the topology',
      );
    }
    await this.#users.ensureAdmin(user, true);
    await rm(this.#path, { force: true });
    this.#logger.warn('audit', {
      action: 'resetAdmin',
      user: null,
      from: 'the data directory',
      target: user.name,
      result: 'ok',
    });
  }

  close(): void {
    clearInterval(this.#timer);
  }
}
