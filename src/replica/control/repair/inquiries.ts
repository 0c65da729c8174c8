/**
 * The two questions that a replica asks the other voters about a third replica. Both travel as a RebuildRequest of the system
 * group, and reuse its fields under other meanings. Only this file knows that encoding.
 */
import type { LogIndex, ReplicaId } from '../../../base/brand.js';
import type { RebuildRequest, RebuildResponse } from '../../../engines/messages.js';
import { UNKNOWN_MEMBERSHIP } from '../../../engines/raft/membership.js';
import { membershipCodec } from '../../../wire/membership-codec.js';
import { NO_FLOOR } from './donor.js';

export type InquiryRequest = RebuildRequest & { readonly about: ReplicaId };

type InquiryHead = Pick<InquiryRequest, 'about' | 'from' | 'id' | 'to'>;

export interface InquiryAnswer {
  /** Why the sender says no, as text for an operator; null if it agrees. */
  readonly objection: string | null;
  /** Address inquiry: true if none of the sender's logs is unopened or lost, so that it has examined them all. */
  readonly coversAllLogs?: boolean;
}

/** Asks whether the old data directory of `about` may be retired without the loss of an acknowledged write (lone-writes.ts). */
export function retirementInquiry(head: InquiryHead): InquiryRequest {
  const unused = { isDamaged: false, needsFloor: false, handsOver: false, lastIndex: 0 as LogIndex };
  return { type: 'rebuildRequest', ...head, ...unused };
}

/** Asks whether `about` may be followed to a new address (../members/addresses/change-guard.ts). */
export function addressInquiry(head: InquiryHead, declarationsRevision: number | undefined): InquiryRequest {
  const revision = declarationsRevision !== undefined && { declarationsRevision };
  return { ...retirementInquiry(head), handsOver: true, ...revision };
}

export function isInquiry(request: RebuildRequest): request is InquiryRequest {
  return typeof request.about === 'string';
}

export function isAddressInquiry(request: RebuildRequest): request is InquiryRequest {
  return isInquiry(request) && request.handsOver;
}

export function responseTo({ from, id, to }: InquiryRequest, answer: InquiryAnswer): RebuildResponse {
  const { coversAllLogs = false, objection } = answer;
  return {
    type: 'rebuildResponse',
    from: to,
    to: from,
    id,
    ...(objection !== null && { loneWrites: objection }),
    isSound: coversAllLogs,
    isVerified: false,
    founders: membershipCodec.encode(UNKNOWN_MEMBERSHIP),
    vector: [],
    ...NO_FLOOR,
  };
}

export function answerIn({ isSound, loneWrites }: RebuildResponse): Required<InquiryAnswer> {
  return { objection: loneWrites ?? null, coversAllLogs: isSound };
}
