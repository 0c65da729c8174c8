/** The disk budget that the snapshot receiver and the rebuild of a member share. */
export class TransferRoom {
  /** The bytes of the last snapshot that had arrived when the room ran out; null if it did not, or has been noted. */
  shortAtBytes: number | null = null;
  /** While set, no snapshot is taken. */
  isHeld = false;
  /** The free bytes of the disk without any snapshot, as the rebuild has last seen them. */
  freeBytes = 0;
  /** `freeBytes` when the last snapshot got its allowance. Room that has appeared since is worth another try. */
  triedBytes = 0;

  onAllowance(): void {
    this.triedBytes = this.freeBytes;
  }
}
