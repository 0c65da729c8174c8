import { groupId } from '../../../../src/base/brand.js';
import type { SemisyncMessage } from '../../../../src/engines/semisync/messages.js';
import { decodeFrame, encodeFrames } from '../../../../src/wire/codec.js';
import { FRAME_HEADER_BYTES } from '../../../../src/wire/protocol.js';

const GROUP = groupId('feed', 0);

/** The message types whose decoder refuses a description of an impossible log. */
const CHECKED: ReadonlySet<SemisyncMessage['type']> = new Set(['promiseResponse', 'fetchResponse']);

/** Throws where a message that members say would cost them their connection. */
export function checkWire(message: SemisyncMessage): void {
  if (!CHECKED.has(message.type)) return;
  const { buffers } = encodeFrames([{ group: GROUP, message }]);
  decodeFrame(Buffer.concat(buffers).subarray(FRAME_HEADER_BYTES), message);
}
