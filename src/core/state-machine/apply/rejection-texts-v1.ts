/*
 * FROZEN: never change a character of these texts, not even a wrong one.
 *
 * Below the feature level `refusal-facts`, a rejection's message is stored with the result for its request id, so it is
 * replicated state. A member with different wording would compute a different state hash than released builds, and be
 * fenced. To improve a message, change src/registry/api/rejection.ts. New problems get no text here: they need a higher
 * feature level.
 */
import { assert, InvariantError } from '../../../base/assert.ts';
import { instanceIn, leaseIn, sessionIn } from './rejected-command.ts';
import type { CommandBody, RejectionFacts } from '../types.ts';

/** @param body The rejected command. */
export function rejectionTextV1(body: CommandBody, { problem, found, item }: RejectionFacts): string {
  switch (problem) {
    case 'instance-absent':
      return `${printedName(body, item)} is not registered`;
    case 'instance-there':
      return `${printedName(body, item)} is registered as incarnation ${found}`;
    case 'instance-ending':
      return `${printedName(body, item)} is being removed: its lease has ended`;
    case 'lease-absent':
      return `lease ${leaseIn(body)} is not there or has ended`;
    case 'lease-of-session':
      return `${leaseIn(body)} is a session: register through its stream`;
    case 'lease-not-ended':
      return `lease ${leaseIn(body)} has not ended`;
    case 'expiry-of-other-term':
      assert(body.kind === 'expire-lease', 'refused as an expiry');
      return `expiry decided in term ${body.term}, applied in term ${found}`;
    case 'expiry-of-other-epoch':
      assert(body.kind === 'expire-lease', 'refused as an expiry');
      return `expiry of epoch ${body.epoch}, lease ${body.leaseId} is at ${found}`;
    case 'session-absent':
      return `session ${sessionIn(body)} is not there or has ended`;
    case 'session-taken':
      return `another stream goes on with session ${sessionIn(body)}: attachment ${found}`;
    case 'write-applied':
      return `write ${found} is applied already`;
    case 'write-missing':
      return `must be ${found + 1}: the one before is missing`;
    case 'write-differs':
      assert(body.kind === 'write-session', 'refused as a write');
      return `write ${body.sequence} had ${found} operations, this one has ${body.operations.length}`;
    case 'request-id-reused':
      return 'the request id was used for another request';
    case 'request-ids-full':
      return 'too many requests with an id within a minute';
    case 'instance-changed':
    case 'right-withdrawn':
    case 'change-too-large':
    default:
      throw new InvariantError(`refused for ${String(problem)} below its feature level`);
  }
}

function printedName(body: CommandBody, item: number): string {
  const { namespace, service, id } = instanceIn(body, item);
  return `${namespace}/${service}/${id}`;
}
