import { Buffer } from 'node:buffer';
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { replicaId, type ReplicaId } from '../base/brand.js';
import { formatAddress } from '../config/address.js';
import type { Topology } from '../config/topology.js';
import type { FoundingNote } from '../replica/founding-note.js';
import { replaceFileSync } from '../storage/file-system.js';
import { nodeFileSystem } from '../storage/node-file-system.js';

interface Content {
  readonly dataDir: string;
  /** The peer addresses in the topology. */
  readonly peers: readonly string[];
  readonly members: readonly string[];
}

/** The founding note as the file `<cluster>.<replica>.founded` beside the topology (storage/FORMAT.md). */
export class NoteFile implements FoundingNote {
  readonly place: string;
  members: readonly ReplicaId[] | null;
  readonly #path: string | null;
  readonly #origin: Omit<Content, 'members'>;

  constructor({ cluster, dataDir, file, replicas }: Topology, self: ReplicaId) {
    const name = `${encodeURIComponent(cluster)}.${self}.founded`;
    // A topology from a pipe has no directory that outlasts the process.
    const isFile = file !== null && existsSync(file) && !/^\/(dev\/(stdin|fd\/)|proc\/)/.test(file);
    this.#path = isFile ? resolve(dirname(file), name) : null;
    this.place = this.#path ?? 'its founding note';
    this.#origin = { dataDir, peers: replicas.map(({ peer }) => formatAddress(peer.advertise)) };
    this.members = this.#read();
  }

  #read(): readonly ReplicaId[] | null {
    if (this.#path === null || !existsSync(this.#path)) return null;
    try {
      const { dataDir, members, peers } = JSON.parse(readFileSync(this.#path, 'utf8')) as Content;
      // A folder that was copied as the template of another cluster shares neither an address nor the data path.
      const isOwn = peers.some((peer) => this.#origin.peers.includes(peer)) || dataDir === this.#origin.dataDir;
      return isOwn ? members.map((id) => replicaId(id)) : null;
    } catch {
      return [];
    }
  }

  write(members: readonly ReplicaId[] | null): void {
    const path = this.#path;
    if (path === null) throw new Error('the topology is not a file');
    if (members === null) rmSync(path, { force: true });
    else {
      const content: Content = { members, ...this.#origin };
      replaceFileSync(nodeFileSystem, dirname(path), path, Buffer.from(`${JSON.stringify(content, null, 2)}\n`));
    }
    this.members = members;
  }
}
