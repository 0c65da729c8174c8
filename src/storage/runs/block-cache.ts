/** A slot holds a block of ordinary records, which ends with the record that passes 4 KiB. */
const SLOT_BYTES = 8 * 1024;
/** 2 MiB, of which only the slots in use take memory. The blocks of a hash with 15,000 short fields fit. */
const SLOTS = 256;
/** The blocks up to this size that fit no slot share one more buffer. A larger block gets a buffer of its own. */
const LARGE_BYTES = 64 * 1024;
/** Spreads the first blocks of tables with consecutive ids over the slots. */
const TABLE_STRIDE = 97;

interface CachedTable {
  readonly serial: number;
  readonly info: { readonly id: number };
  /** Reads a block into `target`, and verifies it. */
  readBlock(block: number, target: Uint8Array): Uint8Array;
}

/**
 * The verified blocks of recent point reads, so that the reads of neighbouring records share one system call and one checksum.
 * Each block has one possible slot. The slot follows from the table's id, so a simulated run repeats its reads exactly.
 */
export class BlockCache {
  readonly #memory = new Uint8Array(SLOTS * SLOT_BYTES + LARGE_BYTES);
  /** The serial of each slot's table, or 0 for an empty slot, and the block. */
  readonly #tables = new Float64Array(SLOTS + 1);
  readonly #blocks = new Uint32Array(SLOTS + 1);

  /** Returns a block of `length` bytes, which is valid until the next read. */
  read(table: CachedTable, block: number, length: number): Uint8Array {
    if (length > LARGE_BYTES) return table.readBlock(block, new Uint8Array(length));
    const slot = length > SLOT_BYTES ? SLOTS : (table.info.id * TABLE_STRIDE + block) % SLOTS;
    const bytes = this.#memory.subarray(slot * SLOT_BYTES, slot * SLOT_BYTES + length);
    if (this.#tables[slot] === table.serial && this.#blocks[slot] === block) return bytes;
    this.#tables[slot] = 0;
    table.readBlock(block, bytes);
    this.#tables[slot] = table.serial;
    this.#blocks[slot] = block;
    return bytes;
  }
}
