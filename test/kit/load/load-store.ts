export interface LoadKey {
  readonly service: string;
  readonly id: string;
}

/** Where one attempt of a call goes, and how long it may take. */
export interface Attempt {
  readonly address: string;
  readonly timeoutMs: number;
  /** An earlier attempt of the same write may have been carried out. */
  readonly isRepeat: boolean;
}

/** The load generator's interface to Rollcall or another store. Methods reject with a grpc-js ServiceError. */
export interface LoadStore {
  /** Whether retries are deduplicated. If not, a late attempt may restore a removed id. */
  readonly repeatsOnce: boolean;
  /** Connects or reconnects to a member ahead of use. */
  connect(address: string): void;
  /** Writes an id that was never there. */
  add(key: LoadKey, attempt: Attempt): Promise<Added>;
  /** Returns false if the id did not exist. */
  remove(key: LoadKey, attempt: Attempt): Promise<boolean>;
  /** Returns all entries, as a map from "service/id" to incarnation. */
  readAll(address: string, consistency: 'linearizable' | 'stale'): Promise<Map<string, number>>;
  close(): void;
}

export interface Added {
  /** 0 if the store has no incarnations. */
  readonly incarnation: number;
  /** Whether the id already existed. */
  readonly replaced: boolean;
}
