import { userInfo } from 'node:os';
import type { ErrorCode } from '../base/errors/catalogue.js';
import { isKvorumError, KvorumError } from '../base/errors/error.js';
import { isError, messageOf } from '../base/errors/is-error.js';
import { errorCode } from './file-system.js';

/**
 * Error codes caused by the machine rather than the data: the same start succeeds once the cause is gone, so a
 * supervisor may retry indefinitely.
 */
const MACHINE_CODES = [
  'disk_full',
  'too_many_open_files',
  'out_of_memory',
  'data_dir_not_writable',
] as const satisfies readonly ErrorCode[];

export type MachineCode = (typeof MACHINE_CODES)[number];

const CAUSES: Readonly<Record<string, { readonly code: MachineCode; readonly cure: () => string }>> = {
  ENOSPC: { code: 'disk_full', cure: () => 'The disk is full: make room' },
  EDQUOT: { code: 'disk_full', cure: () => "The user's quota on this disk is used up: raise it, or make room" },
  EMFILE: {
    code: 'too_many_open_files',
    cure: () => 'The process may not open more files: raise the limit (ulimit -n), or lower api.connectionsMax',
  },
  ENFILE: { code: 'too_many_open_files', cure: () => 'The machine may not open more files: raise fs.file-max' },
  ENOMEM: {
    code: 'out_of_memory',
    cure: () => 'The memory or the address space of the process is used up: see ulimit -v and docs/service.md',
  },
  EROFS: {
    code: 'data_dir_not_writable',
    cure: () => 'The file system is read-only: mount it writable, or give another --data-dir',
  },
  EACCES: { code: 'data_dir_not_writable', cure: noPermission },
  EPERM: { code: 'data_dir_not_writable', cure: noPermission },
};

function noPermission(): string {
  const { username, uid } = user();
  return `User ${username} (${uid}) may not write there: change the owner (chown -R), or give another --data-dir`;
}

function user(): { username: string; uid: number } {
  try {
    return userInfo();
  } catch {
    return { username: 'of this process', uid: process.getuid?.() ?? -1 }; // Container users often have no passwd entry.
  }
}

export function isMachineCode(code: string): code is MachineCode {
  return (MACHINE_CODES as readonly string[]).includes(code);
}

/** Re-labels an error caused by the machine with its specific code and a remedy; returns other errors unchanged. */
export function withMachineCause(error: KvorumError): KvorumError {
  if (error.code !== 'storage_failed' && error.code !== 'internal') return error;
  for (let cause: unknown = error, depth = 0; isError(cause) && depth < 8; cause = cause.cause, depth++) {
    const known = CAUSES[errorCode(cause)];
    // A socket error such as EACCES on bind says nothing about the disk.
    if (known === undefined || ('syscall' in cause && ['listen', 'bind', 'connect'].includes(String(cause.syscall))))
      continue;
    if (error.code === 'internal' && known.code === 'data_dir_not_writable') continue;
    return new KvorumError(known.code, `${error.message}. ${known.cure()}`, { cause: error });
  }
  return error;
}

/** True for the system errors of a full disk or an exceeded quota. */
export function isOutOfSpace(error: unknown): boolean {
  return CAUSES[errorCode(error)]?.code === 'disk_full';
}

/** A failure after the rename that commits a checkpoint. Only a restart can tell which checkpoint is on the disk. */
export class CommitInDoubt extends KvorumError {
  constructor(path: string, cause: unknown) {
    super('storage_failed', `${path}: ${messageOf(cause)}`, { cause });
  }
}

/** True if an operation has failed for lack of space and may be repeated. */
export function isDiskFull(error: unknown): boolean {
  return isKvorumError(error) && !(error instanceof CommitInDoubt) && withMachineCause(error).code === 'disk_full';
}
