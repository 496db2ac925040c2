// What a target has heard, so that a restart repeats nothing.
import { randomUUID } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import * as z from 'zod';
import { NewFile } from '../base/new-file.ts';
import { alertStates, type GroupState } from './alert-group.ts';

const text = z.string();
const timeMs = z.int().min(0).max(8e15);
const severity = z.enum(['critical', 'warning']);
const problem = z.object({
  id: text,
  kind: text,
  title: text,
  evidence: text,
  next: text,
  sinceMs: timeMs,
  recurrences: z.int(),
  changes: z.array(text),
});
const alert = z.object({
  service: text,
  topic: text,
  severity,
  problem,
  state: z.enum(alertStates),
  told: z.object({ title: text, severity }).optional(),
  seenMs: timeMs,
});
const groupState = z.object({ sentMs: timeMs, alerts: z.array(alert) });

/** Undefined: there is none that can be used. The target then gets one summary of all that is open. */
export async function readState(path: string, warn: (text: string) => void): Promise<GroupState | undefined> {
  try {
    return groupState.parse(JSON.parse(await readFile(path, 'utf8')));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT')
      warn(`${path} is damaged or cannot be read, and is ignored`);
    return undefined;
  }
}

export async function writeState(path: string, state: GroupState): Promise<void> {
  const file = await NewFile.open(path, `${path}.${randomUUID()}`);
  try {
    await file.write(Buffer.from(JSON.stringify(state)));
    await file.finish(true);
  } finally {
    await file.discard();
  }
}
