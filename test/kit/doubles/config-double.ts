import { Admission } from '../../../src/registry/api/admission.ts';
import { ConfigApi } from '../../../src/registry/api/config/config-api.ts';
import type { ConfigBatch, PutConfigResponse } from '../../../src/registry/api/config/config-types.ts';
import { parseDeleteConfig, parsePutConfig, parseWatchConfig } from '../../../src/registry/api/config/parse-config.ts';
import type { Access } from '../../../src/registry/auth/access.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { Feed } from '../../../src/core/replica/feed.ts';
import type { AppliedTurn } from '../../../src/core/replica/types.ts';
import type { Command, CommandResult } from '../../../src/core/state-machine/types.ts';
import { ReplicaDouble } from './replica-double.ts';
import { caller } from './traffic-double.ts';
import { permissiveAccess } from './permissive-access.ts';
import { Quotas } from '../../../src/domain/limits/shared-quota.ts';

const { v1 } = rollcall;

/** Tells the feed what was applied. */
class FollowedDouble extends ReplicaDouble {
  readonly feed: Feed;
  #applied: (turn: AppliedTurn) => void = () => undefined;
  #replaced: (revision: number) => void = () => undefined;

  constructor() {
    super();
    this.driver.raiseLevel(7);
    this.feed = new Feed({
      state: this.state,
      onApplied: (listener) => {
        this.#applied = listener;
        return () => undefined;
      },
      onReplaced: (listener) => {
        this.#replaced = listener;
        listener(0);
        return () => undefined;
      },
    });
  }

  override async execute(command: Command, deadlineMs?: number): Promise<CommandResult> {
    const result = await super.execute(command, deadlineMs);
    this.#applied({ events: [], revision: this.driver.revision, sessions: [] });
    return result;
  }

  /** As if a snapshot had replaced the state. */
  replaced(): void {
    this.#replaced(this.driver.revision);
  }
}

/** The use cases of Config on one member, with a real state. */
export class ConfigDouble {
  readonly replica = new FollowedDouble();
  readonly api: ConfigApi;

  constructor({ access = permissiveAccess() }: { readonly access?: Access } = {}) {
    const { replica } = this;
    this.api = new ConfigApi({
      replica,
      admission: new Admission(),
      clock: replica.clock,
      access,
      quotas: new Quotas(),
    });
  }

  put(
    key: string,
    value: string | Uint8Array = '',
    wish: rollcall.v1.PutConfigRequest.$Properties = {},
  ): Promise<PutConfigResponse> {
    const request = { key, value: Buffer.from(value), ...wish };
    return this.api.put(parsePutConfig(v1.PutConfigRequest.encode(request).finish()), caller);
  }

  delete(key: string): Promise<PutConfigResponse> {
    return this.api.delete(parseDeleteConfig(v1.DeleteConfigRequest.encode({ key }).finish()), caller);
  }

  watch(
    wish: rollcall.v1.WatchConfigRequest.$Properties = {},
    signal: AbortSignal = new AbortController().signal,
  ): AsyncGenerator<ConfigBatch, void> {
    return this.api.watch(parseWatchConfig(v1.WatchConfigRequest.encode(wish).finish()), caller, signal);
  }
}
