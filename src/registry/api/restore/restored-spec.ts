import { WireWriter } from '../../../base/encoding/wire-writer.ts';
import { specOf, withStatus } from '../../../core/state-machine/codecs/view-codec.ts';
import { rollcall } from '../../../gen/rollcall.js';
import { checkOf } from '../../health/check.ts';
import { rewriteChecks } from '../check-headers.ts';
import { tables } from '../decoding/request-tables.ts';

/** An instance whose checks must pass again. */
export interface RestoredSpec {
  readonly spec: Uint8Array;
  /** A rollcall.v1.CheckFailure; 0: none. */
  readonly failure: number;
  /** Its node and id in Consul's API, which must be unique too. */
  readonly consulKey?: string;
}

const { CheckFailure, CheckKind, InstanceStatus } = rollcall.v1;

/** Edits the stored bytes, so that unknown fields survive. Any other status than UP was set on purpose, and stays. */
export function restoredSpec(view: Uint8Array): RestoredSpec {
  const { probes, silenceMs } = checkOf(view) ?? {};
  const spec = specOf(view);
  const failure = silenceMs === undefined ? 0 : CheckFailure.CHECK_FAILURE_SILENT;
  const status = rollcall.v1.InstanceSpec.decode(spec).status || InstanceStatus.INSTANCE_STATUS_UP;
  if (probes === undefined || status !== InstanceStatus.INSTANCE_STATUS_UP) return { spec, failure };
  return { spec: withStatus(rewriteChecks(spec, awaitingPass), InstanceStatus.INSTANCE_STATUS_STARTING), failure };
}

function awaitingPass(check: Uint8Array): Uint8Array {
  const { awaitsPass, kind } = rollcall.v1.HealthCheck.decode(check);
  if (awaitsPass || kind === CheckKind.CHECK_KIND_TTL) return check;
  return new WireWriter().raw(check).uint(tables.HealthCheck.fields.awaits_pass.number, 1).finish();
}
