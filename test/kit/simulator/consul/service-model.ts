import { unreachable } from '../../../../src/base/assert.ts';
import type { Model } from '../linearizability/types.ts';
import type { ConsulResponse, Registration, ServiceRequest } from './types.ts';

/** A service with at most one instance, which has a TTL check that does not expire. */
export const serviceModel: Model<ServiceRequest, ConsulResponse, readonly Registration[]> = {
  initial: () => [],
  step: (state, input, output) => {
    const [current] = state;
    if (output?.result === 'rejected') return current === undefined ? state : undefined;
    switch (input.kind) {
      // Programs register again while they run, so a check keeps its status.
      case 'register':
        return [{ port: input.port, status: current?.status ?? input.status }];
      // Below feature level 9, two concurrent requests may both succeed.
      case 'deregister':
        return [];
      case 'update-check':
        return current && [{ port: current.port, status: input.status }];
      case 'health': {
        const listed = state.filter(({ status }) => !input.onlyPassing || status === 'passing');
        return stateText(listed) === stateText(output?.registrations ?? []) ? state : undefined;
      }
      default:
        return unreachable(input);
    }
  },
  isReadOnly: ({ kind }, { result }) => kind === 'health' || result === 'rejected',
  identify: stateText,
  describe: (input, output) => `${JSON.stringify(input)} -> ${JSON.stringify(output ?? 'unknown')}`,
  describeState: stateText,
};

function stateText(registrations: readonly Registration[]): string {
  return registrations.map(({ port, status }) => `port ${port} ${status}`).join() || 'absent';
}
