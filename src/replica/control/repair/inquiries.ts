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

/** `objection` says why the sender says no, as text for an operator; null if it agrees. */
export function responseTo({ from, id, to }: InquiryRequest, objection: string | null): RebuildResponse {
  return {
    type: 'rebuildResponse',
    from: to,
    to: from,
    id,
    ...(objection !== null && { loneWrites: objection }),
    isSound: false,
    isVerified: false,
    founders: membershipCodec.encode(UNKNOWN_MEMBERSHIP),
    vector: [],
    ...NO_FLOOR,
  };
}

export function objectionIn({ loneWrites }: RebuildResponse): string | null {
  return loneWrites ?? null;
}
