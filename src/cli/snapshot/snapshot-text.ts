import type { Output } from '../output/output.ts';
import { formatBytes } from '../../base/text/quantities.ts';
import type { SnapshotContent } from './snapshot-content.ts';

/** Prints the full backup summary in JSON mode, and otherwise the message. */
export async function printContent(
  output: Output,
  file: string,
  { bytes, counts, head }: SnapshotContent,
  message: string,
): Promise<void> {
  if (output.format === 'json') await output.json('rollcall.snapshot.v1', { file, ...head, bytes, counts });
  else output.message(`${message}: revision ${head.revision} of cluster ${head.clusterId}`);
}

/** The output of `inspect`. */
export function contentRows({ bytes, counts, head }: SnapshotContent): readonly (readonly [string, string])[] {
  return [
    ['cluster', head.clusterId],
    ['made by', `member ${head.memberId}, Rollcall ${head.version}`],
    ['time', new Date(head.timeMs).toISOString()],
    ['revision', String(head.revision)],
    ['feature level', String(head.featureLevel)],
    ['size', formatBytes(bytes)],
    ['services', String(counts.services)],
    ['instances', `${counts.instances}, of which ${counts.persistentInstances} are persistent`],
    ['sessions', String(counts.sessions)],
    ['other leases', String(counts.leases - counts.sessions)],
    ['keys', String(counts.keys)],
    ['locks', String(counts.locks)],
    ['roles', String(counts.roles)],
    ['tokens', String(counts.tokens)],
  ];
}
