import { X509Certificate } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { createSecureContext, type SecureContext, type SecureContextOptions } from 'node:tls';
import { KvorumError } from '../base/errors/error.js';
import { messageOf } from '../base/errors/is-error.js';
import { decodeText } from '../base/text-encoding.js';
import type { PortKind, TlsPortConfig } from '../config/topology.js';
import { isForServers, type ExpectedReplica } from './identity.js';
import { peerProblem, type PeerProblem } from './self-check.js';
import { shellWord } from '../base/shell.js';

/** The local replica, which its own certificate must identify. */
export interface OwnReplica extends ExpectedReplica {
  /** True if other replicas run in the same process, and so trust the same CAs. */
  readonly sharesFiles: boolean;
}

/** Checks on a certificate beyond the consistency of its files. */
export interface Checks {
  /** True if the certificate must be one that other replicas accept. */
  readonly asPeer: boolean;
  /** The replica that the certificate must name; null skips that check. */
  readonly replica: OwnReplica | null;
}

/** The PEM contents of a port's three files; a null `ca` means Node's built-in CAs. */
interface Files {
  readonly cert: string;
  readonly key: string;
  readonly ca: string | null;
}

/** A validated set of files with its secure context. */
interface Loaded {
  readonly files: Files;
  readonly context: SecureContext;
  readonly certificate: X509Certificate;
  /** The CA chain from the issuer up to the root, as far as the files contain it. */
  readonly issuers: readonly X509Certificate[];
  readonly problem: PeerProblem | null;
}

/** A certificate's details for operators. Times are Unix milliseconds. */
export interface CertificateInfo {
  readonly port: PortKind;
  readonly file: string;
  readonly subject: string;
  readonly names: string | null;
  readonly issuer: string;
  readonly expiresMs: number;
  /** The earliest expiry among the chain's CAs; null if the files contain none of them. */
  readonly authorityExpiresMs: number | null;
  /** The reason why the files now on disk were rejected; null if they are in use. */
  readonly refused: string | null;
  /** Why other replicas may refuse the certificate that the peer port uses; null: no reason is known. */
  readonly problem: string | null;
}

/** The certificate, key and CAs of one port, as last loaded successfully. */
export class Credentials {
  readonly port: PortKind;
  readonly config: TlsPortConfig;
  #loaded: Loaded;
  readonly #checks: Checks;
  /** Reloads run one after the other, so that older files never replace newer ones. */
  #reloading: Promise<unknown> = Promise.resolve();
  #refused: string | null = null;
  readonly #watchers = new Set<() => void>();

  private constructor(port: PortKind, config: TlsPortConfig, checks: Checks, loaded: Loaded) {
    this.port = port;
    this.config = config;
    this.#loaded = loaded;
    this.#checks = checks;
  }

  /**
   * Loads a port's files, or rejects with `certificate_invalid`. An expired certificate is accepted, pending renewal.
   */
  static async open(
    port: PortKind,
    config: TlsPortConfig,
    checks: Checks = { asPeer: port === 'peer', replica: null },
  ): Promise<Credentials> {
    try {
      const loaded = await load(port, config, checks, await read(config));
      if (port === 'peer' && loaded.problem !== null && preventsStart(loaded.problem, config, checks.replica)) {
        throw refusedByPeers(config, loaded.problem);
      }
      return new Credentials(port, config, checks, loaded);
    } catch (error) {
      const detail = `The ${port} port cannot use its certificate: ${messageOf(error)}`;
      throw new KvorumError('certificate_invalid', detail, { cause: error });
    }
  }

  /** The secure context for outgoing connections. */
  get context(): SecureContext {
    return this.#loaded.context;
  }

  /** The secure context options for a server, to be applied again on each `onChange`. */
  get options(): SecureContextOptions {
    return contextOptions(this.config, this.#loaded.files);
  }

  /** Calls `changed` after the certificate was replaced. */
  onChange(changed: () => void): void {
    this.#watchers.add(changed);
  }

  /**
   * Reloads the files. Unusable or expired ones are refused, and the current certificate stays. Refused files are
   * rechecked each time, since the verdict depends on the time. Resolves to `same` if nothing changed since the last
   * reload.
   */
  reload(nowMs: number): Promise<'same' | 'taken' | 'refused'> {
    const outcome = this.#reloading.then(() => this.#reload(nowMs));
    this.#reloading = outcome.catch(() => undefined);
    return outcome;
  }

  async #reload(nowMs: number): Promise<'same' | 'taken' | 'refused'> {
    try {
      const files = await read(this.config);
      if (isSame(files, this.#loaded.files)) {
        this.#refused = null;
        return 'same';
      }
      const loaded = await load(this.port, this.config, this.#checks, files);
      checkSuccessor(this.config, loaded, this.#loaded, nowMs);
      this.#loaded = loaded;
    } catch (error) {
      const refused = messageOf(error);
      const isKnown = refused === this.#refused;
      this.#refused = refused;
      return isKnown ? 'same' : 'refused';
    }
    this.#refused = null;
    for (const changed of this.#watchers) changed();
    return 'taken';
  }

  get info(): CertificateInfo {
    const { certificate, issuers, problem } = this.#loaded;
    return {
      port: this.port,
      file: this.config.cert,
      subject: oneLine(certificate.subject),
      names: certificate.subjectAltName ?? null,
      issuer: oneLine(certificate.issuer),
      expiresMs: Date.parse(certificate.validTo),
      authorityExpiresMs: issuers.length === 0 ? null : Math.min(...issuers.map(endOf)),
      refused: this.#refused,
      // Expiry has a warning of its own.
      problem: this.port !== 'peer' || problem === null || problem.kind === 'period' ? null : problem.text,
    };
  }
}

async function read({ ca, cert, key }: TlsPortConfig): Promise<Files> {
  const text = async (path: string): Promise<string> => decodeText(await readFile(path));
  return { cert: await text(cert), key: await text(key), ca: ca === null ? null : await text(ca) };
}

function isSame(one: Files, other: Files): boolean {
  return one.cert === other.cert && one.key === other.key && one.ca === other.ca;
}

/** Parses and validates a port's files; throws an error that describes their defect. */
async function load(port: PortKind, config: TlsPortConfig, checks: Checks, files: Files): Promise<Loaded> {
  const [certificate, ...chain] = certificatesIn(files.cert, config.cert);
  const authorities = files.ca === null ? [] : certificatesIn(files.ca, config.ca ?? '');
  if (certificate === undefined) throw new Error(`${config.cert} holds no certificate`);
  const issuers = issuersOf(certificate, authorities, chain);
  // Peers trust the same CAs, and would refuse a certificate that none of them issued.
  if (port === 'peer' && issuers.length === 0)
    throw new Error(`${config.cert} was not issued by an authority in ${config.ca}`);
  const context = contextOf(config, files);
  const problem = checks.asPeer
    ? await peerProblem(contextOptions(config, files), certificate, config.ca, checks.replica)
    : null;
  return { files, certificate, issuers, context, problem };
}

/** Builds the issuer chain as OpenSSL does: trusted CAs first, and of a renewed CA the longest-lived certificate. */
function issuersOf(
  certificate: X509Certificate,
  trusted: readonly X509Certificate[],
  chain: readonly X509Certificate[],
): X509Certificate[] {
  const candidates = [trusted, chain].flatMap((list) => list.toSorted((one, other) => endOf(other) - endOf(one)));
  const issuers: X509Certificate[] = [];
  for (let last = certificate; ;) {
    const issuer = candidates.find(isIssuedBy.bind(null, last));
    if (issuer === undefined || issuers.includes(issuer)) return issuers;
    issuers.push(issuer);
    last = issuer;
  }
}

function endOf({ validTo }: X509Certificate): number {
  return Date.parse(validTo);
}

/** True if the problem rules out every link. Otherwise the replica only warns, as its peers' files may differ. */
function preventsStart({ kind }: PeerProblem, { accept }: TlsPortConfig, replica: OwnReplica | null): boolean {
  if (replica === null || replica.others.length === 0 || accept === 'both') return false;
  return kind === 'use' || (kind === 'trust' && replica.sharesFiles);
}

function refusedByPeers({ cert }: TlsPortConfig, { text }: PeerProblem): Error {
  return new Error(`other replicas would refuse ${cert}: ${text}`);
}

/**
 * Throws unless `next` may replace the certificate in use. A replica that runs with a problem may be renewed with the
 * same one.
 */
function checkSuccessor(config: TlsPortConfig, next: Loaded, current: Loaded, nowMs: number): void {
  const { certificate, problem } = next;
  checkPeriod(certificate, nowMs);
  if (problem !== null && (problem.kind === 'period' || problem.text !== current.problem?.text)) {
    throw refusedByPeers(config, problem);
  }
  if (!isForServers(certificate) && isForServers(current.certificate)) {
    throw new Error(`${config.cert} is for clients, not for servers`);
  }
}

/** Matches a passphrase-protected key, in PKCS #8 or OpenSSL's older format. */
const ENCRYPTED_KEY = /^(?:-----BEGIN ENCRYPTED PRIVATE KEY-----|Proc-Type: *4, *ENCRYPTED)/m;

function contextOf(config: TlsPortConfig, files: Files): SecureContext {
  if (ENCRYPTED_KEY.test(files.key)) {
    const remedy = `openssl pkey -in ${shellWord(config.key)} -out <new file> writes it without one`;
    throw new Error(`${config.key} is encrypted, and a replica cannot ask for its passphrase: ${remedy}`);
  }
  try {
    return createSecureContext(contextOptions(config, files));
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (code === 'ERR_OSSL_X509_KEY_VALUES_MISMATCH') {
      throw new Error(`${config.key} is not the private key of ${config.cert}`, { cause: error });
    }
    throw new Error(`${config.key} and ${config.cert} cannot be used: ${message}`, { cause: error });
  }
}

function contextOptions({ minVersion }: TlsPortConfig, { ca, cert, key }: Files): SecureContextOptions {
  return { cert, key, minVersion, honorCipherOrder: true, ...(ca === null ? {} : { ca }) };
}

const PEM = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/** Every certificate of a PEM file. Throws when there is none. */
export function certificatesIn(text: string, path: string): X509Certificate[] {
  const found = text.match(PEM);
  if (found === null) throw new Error(`${path} holds no certificate in PEM form`);
  return found.map((pem) => {
    try {
      return new X509Certificate(pem);
    } catch (error) {
      throw new Error(`${path} holds a certificate that cannot be read: ${messageOf(error)}`, { cause: error });
    }
  });
}

function isIssuedBy(certificate: X509Certificate, authority: X509Certificate): boolean {
  return certificate.checkIssued(authority) && certificate.verify(authority.publicKey);
}

function checkPeriod({ validFrom, validTo }: X509Certificate, nowMs: number): void {
  if (Date.parse(validTo) <= nowMs) throw new Error(`the new certificate has expired on ${validTo}`);
  if (Date.parse(validFrom) > nowMs) throw new Error(`the new certificate is valid from ${validFrom} only`);
}

function oneLine(name: string): string {
  return name.replaceAll('\n', ', ');
}
