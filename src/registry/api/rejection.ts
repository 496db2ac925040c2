import { unreachable } from '../../base/assert.ts';
import { RollcallError } from '../../domain/errors.ts';
import { instanceIn, leaseIn, sessionIn } from '../../core/state-machine/apply/rejected-command.ts';
import type {
  CommandBody,
  InstanceName,
  CommandRejection,
  RejectionFacts,
  RejectionReason,
} from '../../core/state-machine/types.ts';
import { apiLimits } from '../../domain/limits/api-limits.ts';

/** Reasons that end a stream because of its session, not because of a field of the request. */
const over: ReadonlySet<RejectionReason> = new Set(['UNKNOWN_SESSION', 'SESSION_TAKEN']);

/** The error for a command that apply has rejected. */
export function rejectionError(body: CommandBody, result: CommandRejection): RollcallError {
  const { reason } = result;
  const message = 'message' in result ? result.message : textOf(body, result);
  const isOpening = body.kind === 'open-session' || body.kind === 'attach-session';
  const field = isOpening && result.field === 'request_id' ? 'open.request_id' : result.field;
  return new RollcallError(reason, message, {
    ...(field === '' || over.has(reason) ? {} : { field }),
    ...(reason === 'RIGHTS_CHANGED' ? { retryAfterMs: 10 } : {}),
    ...(reason === 'OVERLOADED' ? { retryAfterMs: apiLimits.overloadedRetryAfterMs } : {}),
  });
}

export function printedName({ namespace, service, id }: InstanceName): string {
  return `${namespace}/${service}/${id}`;
}

/** The message is never stored, so any version may change it. */
function textOf(body: CommandBody, { problem, found, item }: RejectionFacts): string {
  switch (problem) {
    case 'instance-absent':
      return `${printedName(instanceIn(body, item))} is not registered`;
    case 'instance-there':
      return `${printedName(instanceIn(body, item))} is registered as incarnation ${found}`;
    case 'instance-ending':
      return `${printedName(instanceIn(body, item))} is being removed: its lease has ended`;
    case 'lease-absent':
      return `lease ${leaseIn(body)} does not exist or has ended`;
    case 'lease-of-session':
      return `lease ${leaseIn(body)} belongs to a session: register through the stream of that session`;
    case 'lease-not-ended':
    case 'expiry-of-other-term':
    case 'expiry-of-other-epoch':
      return `lease ${leaseIn(body)} is still alive`;
    case 'session-absent':
      return `session ${sessionIn(body)} does not exist or has ended`;
    case 'session-taken':
      return `another stream has taken over session ${sessionIn(body)}: attachment ${found}`;
    case 'write-applied':
      return `write ${found} has already been applied`;
    case 'write-missing':
      return `must be ${found + 1}: an earlier write is missing`;
    case 'write-differs':
      return `the write with this sequence had ${found} operations, this one has a different number`;
    case 'instance-changed':
      return `${printedName(instanceIn(body, item))} was changed at revision ${found}: read it again and retry`;
    case 'right-withdrawn':
      return 'a permission was revoked while the request was in flight; try again';
    case 'request-id-reused':
      return 'this request id was used for another request; use a new id for each request';
    case 'request-ids-full':
      return 'too many requests with a request id within a minute; try again later';
    case 'change-too-large':
      return 'the change is too large for one revision: split it into several';
    default:
      return unreachable(problem);
  }
}
