import { assertEqual, must, unreachable } from '../../../base/assert.ts';
import type { SessionOperation, SessionOutcome } from '../../../core/state-machine/types.ts';
import { printedName } from '../rejection.ts';
import type { CheckedOperation, SessionResult } from '../types.ts';

/** Converts operations to their form in the command. */
export function toOperations(operations: readonly CheckedOperation[]): SessionOperation[] {
  return operations.map((operation): SessionOperation => {
    switch (operation.kind) {
      case 'register': {
        const { spec, restore, ownIncarnation } = operation;
        return { kind: 'register', name: spec.name, spec: spec.bytes, restore, ownIncarnation };
      }
      case 'update': {
        const { spec, incarnation } = operation;
        return { kind: 'update', name: spec.name, spec: spec.bytes, incarnation };
      }
      case 'deregister': {
        const { name, incarnation, reason } = operation;
        return { kind: 'deregister', name, incarnation, reason };
      }
      default:
        return unreachable(operation);
    }
  });
}

/** Adds the error messages and completed specs, which apply does not store. */
export function resultsOf(
  operations: readonly CheckedOperation[],
  outcomes: readonly SessionOutcome[],
): readonly SessionResult[] {
  assertEqual(outcomes.length, operations.length, 'outcomes of a write');
  return outcomes.map((outcome, i) => {
    const operation = must(operations[i], 'operation');
    if (outcome.status === 'refused') return { ...outcome, message: rejectionText(operation, outcome) };
    if (operation.kind !== 'register' || operation.hasDefaults !== true) return { message: '', ...outcome };
    return { message: '', instance: operation.spec.bytes, ...outcome };
  });
}

function rejectionText(operation: CheckedOperation, { incarnation }: SessionOutcome): string {
  const printed = printedName(operation.kind === 'deregister' ? operation.name : operation.spec.name);
  if (incarnation > 0) return `${printed} is registered as incarnation ${incarnation}, outside this session`;
  return operation.kind === 'register'
    ? `this session has lost ${printed}; only an explicit start can register it again`
    : `${printed} is not registered`;
}
