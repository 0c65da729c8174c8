import { FieldReader } from '../../../src/wire/varint.js';

/** Runs `decode`, and counts the fields that it reads or skips: its work, whatever the speed of the machine. */
export function fieldsRead(decode: () => void): number {
  const { prototype } = FieldReader;
  const tag = Reflect.get(prototype, 'tag');
  let count = 0;
  prototype.tag = function countingTag(this: FieldReader): number {
    count++;
    return tag.call(this);
  };
  try {
    decode();
  } finally {
    prototype.tag = tag;
  }
  return count;
}
