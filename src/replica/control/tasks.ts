/** All duties of the control plane, in the order in which they run at a tick. */
import type { GroupId, ReplicaId } from '../../base/brand.js';
import { isDigestMessage, isRebuildMessage } from '../../engines/messages.js';
import { SIZES_GROUP, type SizeReports } from '../accounts/size-reports.js';
import type { AnyMember } from '../groups/any-member.js';
import { HEALTH_GROUP, type PeerHealth } from '../peer-health.js';
import { NUMBERS_GROUP, type KeptNumbers } from './catalog/kept-numbers.js';
import type { LateSystemGroup } from './legacy/late-system-group.js';
import type { AddressChangeGuard } from './members/addresses/change-guard.js';
import type { AddressRecords } from './members/addresses/records.js';
import type { ClusterAdmission } from './admission/admission.js';
import type { History } from './admission/history.js';
import type { ClusterLevel } from './metadata/cluster-level.js';
import { relieveSlowLeaders, type SlowLeaderParts } from './leaders/slow-leaders.js';
import type { Repair } from './repair/repair.js';
import { preferLeaders } from './leaders/leader-preference.js';
import { SYSTEM_GROUP } from './metadata/records.js';
import type { SystemGroup } from './metadata/system-group.js';
import type { ControlTask } from './task-list.js';

export interface TaskParts extends SlowLeaderParts {
  readonly health: PeerHealth;
  readonly numbers: KeptNumbers;
  readonly admission: ClusterAdmission;
  readonly history: History;
  readonly level: ClusterLevel;
  readonly sizeReports: SizeReports;
  readonly repair: Repair;
  readonly system: SystemGroup | null;
  /** Null without a system group. */
  readonly lateSystem: LateSystemGroup | null;
  /** Null for a replica that exchanges no addresses. */
  readonly addressGuard: AddressChangeGuard | null;
  readonly addressRecords: AddressRecords;
  checkLevel(): void;
  keepNote(): void;
  followDeparture(): void;
  memberNamed(name: GroupId, peer: ReplicaId): AnyMember | undefined;
  /** Runs an action outside a turn; an exception stops the replica. */
  guarded(action: () => void): void;
}

export function controlTasks(parts: TaskParts): readonly ControlTask[] {
  const { admission, health, level, sizeReports, system } = parts;
  return [
    {
      name: 'admission',
      tick: (nowMs) => admission.onTick(nowMs),
      onLinkChanged: (peer, isUp) => (isUp ? admission.onPeerUp(peer) : admission.onPeerDown(peer)),
    },
    { name: 'founding note', everyMs: 250, tick: () => parts.keepNote() },
    {
      name: 'feature level',
      tick: (nowMs) => {
        parts.checkLevel();
        level.tick(nowMs);
      },
    },
    { name: 'history id', tick: () => parts.history.check() },
    {
      name: 'size reports',
      tick: (nowMs) => sizeReports.tick(nowMs),
      messages: ['sizeReport', 'sizeQuery'],
      onMessage: (_from, name, message) => {
        if (name !== SIZES_GROUP || (message.type !== 'sizeReport' && message.type !== 'sizeQuery')) return false;
        sizeReports.onMessage(message);
        return true;
      },
    },
    {
      name: 'health',
      everyMs: 100,
      tick: (nowMs) => {
        health.tick(nowMs);
        relieveSlowLeaders(parts, health.slow);
      },
      messages: ['healthReport'],
      onMessage: (_from, name, message) => {
        if (name !== HEALTH_GROUP || message.type !== 'healthReport') return false;
        parts.guarded(() => health.onReport(message));
        return true;
      },
      onLinkChanged: (peer) => health.onPeerDown(peer),
    },
    {
      name: 'database numbers',
      messages: ['numberClaims'],
      onMessage: (_from, name, message) => {
        if (name !== NUMBERS_GROUP || message.type !== 'numberClaims') return false;
        parts.guarded(() => parts.numbers.onClaims(message));
        return true;
      },
      onLinkChanged: (peer, isUp) => isUp && parts.numbers.onPeerUp(peer),
    },
    ...rebuildTasks(parts),
    ...(system === null ? [] : metadataTasks(parts, system)),
  ];
}

/** The duties that share the messages of a rebuild. */
function rebuildTasks(parts: TaskParts): readonly ControlTask[] {
  const { admission, addressGuard, repair } = parts;
  return [
    {
      name: 'address changes',
      messages: ['rebuildRequest', 'rebuildResponse'],
      onMessage: (_from, _name, message) => isRebuildMessage(message) && addressGuard?.onMessage(message) === true,
      onLinkChanged: (peer) => addressGuard?.onLinkChanged(peer),
    },
    {
      name: 'late system group',
      everyMs: 250,
      tick: () => parts.lateSystem?.check(),
      messages: ['rebuildResponse'],
      onMessage: (_from, _name, message) =>
        message.type === 'rebuildResponse' && parts.lateSystem?.onResponse(message) === true,
    },
    {
      name: 'repair',
      everyMs: 50,
      when: () => admission.open || admission.servesUnfounded,
      tick: (nowMs) => repair.tick(nowMs),
      messages: ['rebuildRequest', 'rebuildResponse', 'digestRequest', 'digestResponse', 'digestVerdict'],
      onMessage: (from, name, message) => {
        const member = parts.memberNamed(name, from);
        if (member !== undefined && (isRebuildMessage(message) || isDigestMessage(message)))
          parts.guarded(() => repair.onMessage(member, message));
        return true;
      },
    },
  ];
}

/** The duties of a replica that takes part in the system group. */
function metadataTasks(parts: TaskParts, system: SystemGroup): readonly ControlTask[] {
  const { addressRecords, addressGuard, repair } = parts;
  const { member, reconciler } = system;
  return [
    { name: 'coordination', everyMs: 500, when: () => system.store.leads, tick: () => system.coordinate() },
    // The interval is longer than an election or a leadership transfer.
    { name: 'preferred leaders', everyMs: 5000, tick: () => preferLeaders(parts, system.records, system.isReturning) },
    { name: 'database leaders', tick: (nowMs) => system.databaseLeaders.check(nowMs) },
    { name: 'partition moves', everyMs: 50, tick: () => system.moves.check(system.records) },
    { name: 'dead replicas', everyMs: 200, tick: (nowMs) => system.dead.check(system.records, nowMs) },
    { name: 'partition recovery', everyMs: 200, tick: (nowMs) => system.recovery.check(system.records, nowMs) },
    { name: 'metadata', tick: () => system.tick() },
    {
      name: 'membership changes',
      everyMs: () => (reconciler.intents.list.length > 0 ? 50 : 250),
      tick: (nowMs) => reconciler.check(nowMs),
    },
    { name: 'departure', everyMs: 50, tick: () => parts.followDeparture() },
    {
      name: 'address records',
      when: () => addressGuard !== null && member.caughtUp && repair.serves(SYSTEM_GROUP),
      tick: () => addressRecords.check(member),
    },
  ];
}
