import { assert } from '../../base/assert.ts';
import type { Encoded } from './raft-message-codec.ts';

/**
 * The encoded messages that wait for one peer, in order. Their bytes and number are limited. Bytes count until they are
 * written, so the limit covers all memory that a slow peer can cost.
 */
export class PeerOutbox {
  readonly #bytesMax: number;
  readonly #itemsMax: number;
  #items: Encoded[] = [];
  /** The first item that is not taken yet. */
  #next = 0;
  #waitingBytes = 0;
  #unwrittenBytes = 0;

  constructor(bytesMax: number, itemsMax: number) {
    this.#bytesMax = bytesMax;
    this.#itemsMax = itemsMax;
  }

  get itemCount(): number {
    return this.#items.length - this.#next;
  }

  /** Bytes that are taken but not written yet. */
  get unwrittenBytes(): number {
    return this.#unwrittenBytes;
  }

  get queuedBytes(): number {
    return this.#waitingBytes + this.#unwrittenBytes;
  }

  /** Adds all items, or none if they would exceed a limit. */
  push(items: readonly Encoded[]): boolean {
    const bytes = items.reduce((sum, item) => sum + item.bytes, 0);
    if (this.queuedBytes + bytes > this.#bytesMax) return false;
    if (this.itemCount + items.length > this.#itemsMax) return false;
    for (const item of items) this.#items.push(item);
    this.#waitingBytes += bytes;
    return true;
  }

  /**
   * Makes one batch: `head`, then at least one item, and further ones while they fit into `bytesMax`. Call `written`
   * with `bytes` once the batch has left.
   */
  take(head: Uint8Array, bytesMax: number): { readonly batch: Uint8Array; readonly bytes: number } {
    assert(this.itemCount > 0, 'batch taken from an empty outbox');
    const parts: Uint8Array[] = [head];
    let bytes = 0;
    for (; this.#next < this.#items.length; this.#next += 1) {
      const item = this.#items[this.#next] as Encoded;
      if (bytes > 0 && head.length + bytes + item.bytes > bytesMax) break;
      for (const part of item.parts) parts.push(part);
      bytes += item.bytes;
    }
    this.#compact();
    this.#waitingBytes -= bytes;
    this.#unwrittenBytes += bytes;
    assert(this.#waitingBytes >= 0 && (this.#waitingBytes > 0 || this.itemCount === 0), 'bytes waiting in an outbox');
    return { batch: Buffer.concat(parts, head.length + bytes), bytes };
  }

  written(bytes: number): void {
    this.#unwrittenBytes -= bytes;
    assert(this.#unwrittenBytes >= 0, 'bytes unwritten of an outbox');
  }

  /** Drops everything. Do not call `written` for earlier batches any more. */
  clear(): void {
    this.#items = [];
    this.#next = 0;
    this.#waitingBytes = 0;
    this.#unwrittenBytes = 0;
  }

  #compact(): void {
    if (this.#next === this.#items.length) {
      this.#items = [];
      this.#next = 0;
    } else if (this.#next * 2 > this.#items.length) {
      this.#items.splice(0, this.#next);
      this.#next = 0;
    }
  }
}
