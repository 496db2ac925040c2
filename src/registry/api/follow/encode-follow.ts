import { encodeRpcStatus, shortened } from '../../../base/encoding/rpc-status.ts';
import { WireWriter } from '../../../base/encoding/wire-writer.ts';
import type { RollcallError } from '../../../base/errors.ts';
import { type FailOpenMode, failOpenModes } from '../../../base/instances/callable-set.ts';
import { millionths, type RoutingTarget } from '../../../base/instances/routing.ts';
import { writeResolvedEndpoint, writeResponseHeader } from '../../../gen/responses.ts';
import type { Candidate } from '../traffic/candidate.ts';
import { routedEndpoint } from '../traffic/resolved-endpoints.ts';
import type { Header } from '../types.ts';

// rollcall.v1.FollowResponse, in two parts: many follows share the answer, and each has its own id and sequence.

export interface Answer {
  readonly targets: readonly RoutingTarget<Candidate>[];
  readonly degraded: boolean;
  readonly whyEmpty: string;
  readonly failOpen: FailOpenMode;
  readonly staleClusters: readonly string[];
  readonly excluded: readonly string[];
}

const writer = new WireWriter();
const messageUnitsMax = 1_024;

/** Returns the number of targets that fit instead, if the answer is longer than `bytesMax`. */
export function encodeAnswer(answer: Answer, bytesMax: number): Uint8Array | number {
  writer
    .reset()
    .bool(5, answer.degraded)
    .string(6, answer.whyEmpty)
    .uint(8, failOpenModes.indexOf(answer.failOpen) + 1);
  for (const cluster of answer.staleClusters) writer.string(9, cluster);
  for (const line of answer.excluded) writer.string(10, line);
  for (const [count, { group, instance, priority, share }] of answer.targets.entries()) {
    writeResolvedEndpoint(writer.beginMessage(4).beginMessage(1), routedEndpoint(instance, 0, 0));
    writer.endMessage().uint(2, priority).uint(3, millionths(share)).uint(4, group).uint(5, instance.incarnation);
    for (const entry of instance.metadata ?? []) writer.bytesPresent(6, entry);
    if (writer.endMessage().length > bytesMax) return count;
  }
  return writer.finish();
}

export function answerResponse(id: number, header: Header, sequence: number, answer: Uint8Array): Uint8Array {
  return begin(id, header).uint(3, sequence).raw(answer).finishPooled();
}

export function errorResponse(id: number, error: RollcallError): Uint8Array {
  return writer
    .reset()
    .uint(1, id)
    .bytes(7, encodeRpcStatus(error, shortened(error.message, messageUnitsMax)))
    .finish();
}

export function heartbeatResponse(header: Header): Uint8Array {
  return begin(0, header).finish();
}

function begin(id: number, header: Header): WireWriter {
  writeResponseHeader(writer.reset().uint(1, id).beginMessage(2), header);
  return writer.endMessage();
}
