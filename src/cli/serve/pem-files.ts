import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Issued } from '../../server/tls/certificate-authority.ts';

export const keyMode = 0o600;
export const certificateMode = 0o644;

/** The two writes need not be atomic together: members reload only when key and certificate match. */
export function writePair(folder: string, name: string, { certificate, key }: Issued): void {
  replaceFile(join(folder, `${name}.key`), key, keyMode);
  replaceFile(join(folder, `${name}.crt`), certificate, certificateMode);
}

/** Replaces a file atomically. */
export function replaceFile(path: string, text: string, mode: number): void {
  writeFileSync(`${path}.new`, text, { mode });
  renameSync(`${path}.new`, path);
}

/** CAs need unique names, because two are in use during a rotation. */
export function randomTag(): string {
  return Buffer.from(crypto.getRandomValues(new Uint8Array(4))).toString('hex');
}
