import type { X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';

/** The purpose "server" of an extended key usage: replicas have it, clients do not. */
const SERVER = '1.3.6.1.5.5.7.3.1';

/** Whose certificate is expected. */
export interface ExpectedReplica {
  readonly id: string;
  /** Where the topology dials it; null: not known. */
  readonly host: string | null;
  /** Ids of other replicas. */
  readonly others: readonly string[];
}

/**
 * Why a certificate of the right authority is not that of the replica; null: it is. An id in the certificate decides. Where it names
 * no replica, as those of a company's own authority do, its host names do.
 */
export function identityProblem(certificate: X509Certificate, { host, id, others }: ExpectedReplica): string | null {
  if (!isForServers(certificate)) {
    return `the certificate of ${subjectOf(certificate)} is for clients, not for replicas`;
  }
  if (names(certificate, id)) return null;
  const other = others.find((each) => names(certificate, each));
  if (other !== undefined) return `the certificate is that of replica ${other}, not of ${id}`;
  if (host !== null && isFor(certificate, host)) return null;
  return `the certificate of ${subjectOf(certificate)} names neither replica ${id}${host === null ? '' : ` nor its host ${host}`}`;
}

export function isForServers({ keyUsage }: X509Certificate): boolean {
  // Types of Node.js 20 have the array as always present; without the extension any use is allowed.
  const purposes = keyUsage as readonly string[] | undefined;
  return purposes === undefined || purposes.includes(SERVER);
}

/** Whether the id is the common name or one of the host names. */
export function names(certificate: X509Certificate, id: string): boolean {
  return commonNames(certificate).includes(id) || certificate.checkHost(id, { subject: 'never' }) !== undefined;
}

function isFor(certificate: X509Certificate, host: string): boolean {
  return (isIP(host) === 0 ? certificate.checkHost(host) : certificate.checkIP(host)) !== undefined;
}

/** The subject has a line for each part. */
export function commonNames({ subject }: X509Certificate): readonly string[] {
  return subject.split('\n').flatMap((line) => (line.startsWith('CN=') ? [line.slice(3)] : []));
}

function subjectOf({ subject }: X509Certificate): string {
  return JSON.stringify(subject.replaceAll('\n', ', '));
}
