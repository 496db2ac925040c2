import type { ConfigComparison, ConfigKey, ConfigOperation } from '../../../core/state-machine/tables/config-types.ts';
import type { Freshness } from '../fresh-state.ts';
import type { ResumedWatch, TableBatch } from './table-watch-hub.ts';
import type { Header, WithHeader } from '../types.ts';
import type * as wire from '../../../gen/responses.ts';

export interface KeyName {
  readonly namespace: string;
  readonly key: string;
}

export interface KeyReading {
  readonly namespace: string;
  /** A secret that the caller may not see loses its value, and does not fail the call. */
  readonly allowWithheld?: boolean;
}

/** A key in a response. */
export interface ShownKey extends ConfigKey {
  readonly isWithheld?: true;
}

export interface GetConfigRequest extends KeyName, KeyReading, Freshness {}

export interface ConfigHistoryRequest extends GetConfigRequest {
  /** 0: from the newest version on. */
  readonly beforeVersion: number;
}

export interface ListConfigRequest extends KeyReading, Freshness {
  readonly prefix: string;
  readonly keysOnly: boolean;
  readonly pageSize: number;
  readonly afterKey: string;
}

/** Fields common to all writes. */
interface ConfigChange {
  readonly namespace: string;
  readonly reason: string;
  readonly requestId: string;
}

export interface PutConfigRequest extends ConfigChange {
  readonly operation: Extract<ConfigOperation, { kind: 'put' }>;
  /** Undefined: any; 0: the key must not exist. */
  readonly ifVersion: number | undefined;
}

export interface DeleteConfigRequest extends ConfigChange {
  readonly key: string;
  readonly ifVersion: number | undefined;
}

export interface TxnConfigRequest extends ConfigChange {
  readonly compare: readonly ConfigComparison[];
  readonly then: readonly ConfigOperation[];
  readonly otherwise: readonly ConfigOperation[];
}

export interface RollbackConfigRequest extends ConfigChange {
  readonly key: string;
  /** 0: the previous version. */
  readonly toVersion: number;
  readonly ifVersion: number | undefined;
}

export interface WatchConfigRequest extends KeyReading, ResumedWatch {
  readonly prefix: string;
  /** The id of the instance whose settings to send. Default: the stored keys. */
  readonly instance?: string | undefined;
}

export interface KeysResponse {
  readonly header: Header;
  readonly keys: readonly ShownKey[];
  readonly more: boolean;
}

export type ConfigBatch = TableBatch<ShownKey>;

export type PutConfigResponse = WithHeader<wire.PutConfigResponse>;

export type TxnConfigResponse = WithHeader<wire.TxnConfigResponse>;
