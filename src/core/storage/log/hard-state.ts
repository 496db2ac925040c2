/** Term, vote and boot: two slots, each record written to both, synced one after the other. See hard-state-file.ts. */
export interface HardStateRecord {
  readonly term: number;
  /** '' where no vote was given in this term. */
  readonly vote: string;
  /** Counts the member's starts. Incremented and synced before the member sends anything. */
  readonly boot: number;
}

export interface HardStateFile {
  readonly current: HardStateRecord;
  /** Durable in both slots when it resolves. Term never decreases; asserted. One at a time. */
  write(record: HardStateRecord): Promise<void>;
  close(): Promise<void>;
}
