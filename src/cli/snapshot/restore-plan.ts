import type { CliContext } from '../context.ts';
import type { JsonFields } from '../output/json-documents.ts';

/** A record that the restore changes, or leaves to a running process. */
export type Change = JsonFields<'rollcall.snapshot-restore.v1'>['changes'][number];

/** The planned outcome for one record of the backup. */
export interface Step extends Omit<Change, 'outcome' | 'problem'> {
  readonly outcome: Exclude<Change['outcome'], 'refused'> | 'unchanged';
  /** Why it is skipped. */
  readonly problem?: string;
}

export type LeasedService = JsonFields<'rollcall.snapshot-restore.v1'>['leased'][number];

/** A restore mode, selected by an option. */
export interface RestoreMode {
  /** Commander's attribute name for the option. */
  readonly name: string;
  /** The option as the user types it. */
  readonly flag: string;
  /** The selecting option, and the options specific to this mode. */
  readonly options: readonly (readonly [flags: string, text: string])[];
  readonly run: (context: CliContext, file: string, flags: Readonly<Record<string, unknown>>) => Promise<void>;
}
