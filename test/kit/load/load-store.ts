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
  /** Opens the connection to a member before it is needed, again where it was lost. */
  connect(address: string): void;
  /** Writes an id that was never there. */
  add(key: LoadKey, attempt: Attempt): Promise<Added>;
  /** False: there was nothing to remove. */
  remove(key: LoadKey, attempt: Attempt): Promise<boolean>;
  /** All that is there: "service/id" to incarnation, as in `Added`. */
  readAll(address: string, consistency: 'linearizable' | 'stale'): Promise<Map<string, number>>;
  close(): void;
}

export interface Added {
  /** 0 where the store has none. */
  readonly incarnation: number;
  /** It was there already. */
  readonly replaced: boolean;
}
