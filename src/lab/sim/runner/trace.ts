import { parseOriginLog, type GroupId } from '../../../base/brand.js';
import type { EngineMessage } from '../../../engines/messages.js';
import type { RaftMember } from '../../../replica/groups/raft/member.js';
import { describeCommand } from '../checks/merging/describe.js';
import { ONLY_GROUP } from '../world/group-names.js';
import type { Observer, SimProcess, VirtualTime } from '../world/types.js';

interface Shown {
  readonly role: string;
  readonly term: number;
  readonly commit: number;
  readonly voters: string;
}

/** Prints a run's events for debugging, one per line. */
export class Trace {
  readonly #print: (line: string) => void;
  #time: VirtualTime | null = null;
  readonly #shown = new Map<string, Shown>();

  constructor(print: (line: string) => void) {
    this.#print = print;
  }

  /** Sets the clock for timestamps. Must be called before anything is printed. */
  use(time: VirtualTime): void {
    this.#time = time;
  }

  print(who: string, what: string): void {
    const at = this.#time?.nowMs ?? 0;
    this.#print(
      `${at.toFixed(3).padStart(11)} ${String(this.#time?.events ?? 0).padStart(7)} ${who.padEnd(8)} ${what}`,
    );
  }

  get observer(): Observer {
    return {
      onStarted: (process, recovered) => {
        const group = recovered.get(ONLY_GROUP) ?? [...recovered.values()][0];
        const log = group === undefined ? 'an empty log' : `entries to ${group.baseIndex + group.entries.length}`;
        this.print(process.id, `starts with ${log}, term ${group?.hardState?.term ?? 0}`);
      },
      onCrashed: (process) => {
        this.#shown.delete(process.id);
        const { failure } = process;
        this.print(process.id, failure === null ? 'is killed' : `stops: ${failure.code}: ${failure.detail}`);
      },
      onWiped: (process) => this.print(process.id, 'gets an empty disk'),
      onRolledBack: (process) => this.print(process.id, 'gets back an older copy of its data directory'),
      onSetAside: (process, group) => this.print(process.id, `sets ${group} aside`),
      onRepair: ({ folder, id, repair }) =>
        this.print(id, `has directory ${folder} and repair ${JSON.stringify(repair)}`),
      onDurable: (process, records) => this.print(process.id, `durable: ${records.map(describeRecord).join(', ')}`),
      onMessage: (process, group, message) =>
        this.print(process.id, `-> ${message.to} ${prefixOf(group)}${describeMessage(message)}`),
      onDelivered: (process, _group, batch) => {
        const { boot, commands, counter } = batch;
        this.print(process.id, `delivers ${describeValue(batch)} boot ${boot} counter ${counter} (${commands})`);
      },
      onExecuted: ({ id }, _group, dot, commands, nowMs) =>
        this.print(id, `runs ${describeValue(dot)} at ${nowMs}: ${commands.map(describeCommand).join(' | ')}`),
      onDiscarded: (process, _group, { certain, entries, epoch }) =>
        this.print(
          process.id,
          `discards ${entries.length} from ${entries[0]?.index ?? 0} for epoch ${epoch}${certain ? '' : ', perhaps'}`,
        ),
      onApplied: (process, group, { index, kind, term }) =>
        this.print(process.id, `applies ${prefixOf(group)}${index}@${term} ${kind}`),
      onCheckpoint: (process, group, { index, term }, installed) =>
        this.print(
          process.id,
          `${installed ? 'installs a snapshot' : 'has a checkpoint'} at ${prefixOf(group)}${index}@${term}`,
        ),
      onCheckpointFound: (process, group, { index, term }) =>
        this.print(process.id, `finds a checkpoint at ${prefixOf(group)}${index}@${term}`),
      onTurn: (process) => this.#onTurn(process),
      onAcknowledged: (process, revision) => this.print(process.id, `acknowledges revision ${revision}`),
      onRead: (process, revision, floor) => this.print(process.id, `serves a read at ${revision} (floor ${floor})`),
    };
  }

  #onTurn({ id, member, semisync }: SimProcess): void {
    const core = member?.raft ?? semisync?.core ?? null;
    if (core === null) return;
    const { commitIndex: commit, role, term } = core;
    const shown = { role, term, commit, voters: member === null ? 'those it was formed with' : votersOf(member) };
    const before = this.#shown.get(id);
    this.#shown.set(id, shown);
    if (before?.role !== role || before.term !== term) this.print(id, `is ${role} in term ${term}`);
    if (before?.commit !== commit) this.print(id, `commits ${commit}`);
    if (before?.voters !== shown.voters) this.print(id, `voters ${shown.voters}`);
  }
}

/** Names a group, unless it is the only one of its keyspace. */
function prefixOf(group: GroupId): string {
  return group === ONLY_GROUP ? '' : `${group} `;
}

function votersOf({ raft }: RaftMember): string {
  const { outgoing, voters } = raft.membership.membership;
  return voters.join(',') + (outgoing.length === 0 ? '' : ` (${outgoing.join(',')})`);
}

type DurableRecord = Parameters<NonNullable<Observer['onDurable']>>[1][number];

function describeRecord(record: DurableRecord): string {
  const origin = parseOriginLog(record.group)?.origin;
  const log = origin === undefined ? prefixOf(record.group) : `${shortOrigin(origin)} `;
  if (record.kind === 'hardState') return `${log}term ${record.hardState.term} vote ${record.hardState.vote ?? '-'}`;
  const at = record.kind === 'entry' ? record.entry : record;
  return `${log}${record.kind === 'entry' ? '' : `${record.kind} `}${at.index}@${at.term}`;
}

function describeMessage(message: EngineMessage): string {
  const { from: _from, to: _to, type, ...rest } = message;
  const parts = Object.entries(rest).map(([name, value]) => {
    if (name === 'entries') return `entries=${(value as readonly unknown[]).length}`;
    return `${name}=${describeValue(value)}`;
  });
  return `${type} ${parts.join(' ')}`;
}

function describeValue(value: unknown): string {
  if (value instanceof Uint8Array) return `${value.length}B`;
  if (Array.isArray(value)) return `[${value.map(describeValue).join(' ')}]`;
  if (typeof value !== 'object' || value === null) return String(value);
  const { origin, seq, counter, hash } = value as Readonly<Record<string, unknown>>;
  if (typeof origin === 'string') return `${shortOrigin(origin)}:${String(seq ?? counter)}`;
  return typeof hash === 'string' ? hash.slice(0, 8) : JSON.stringify(value);
}

/** The number of trailing digits that distinguish the writer ids of one run. */
const WRITER_ID_SHOWN = 6;

function shortOrigin(origin: string): string {
  const at = origin.lastIndexOf('~');
  return `${origin.slice(0, at)}~${origin.slice(-WRITER_ID_SHOWN)}`;
}
