import type { experimental } from '@grpc/grpc-js';
import { faultCodes, type ObservedService } from './observed-picker.ts';

/**
 * Makes `round_robin` skip instances after consecutive failures. The outlier detection of grpc-js needs several calls
 * to an instance in each interval, which a slow caller, or one that waits for a hung instance, never makes.
 */
export function avoidingPicker(picker: experimental.Picker, service: ObservedService): experimental.Picker {
  const { resolver } = service;
  const idOf = ({ subchannel }: experimental.PickResult): string =>
    service.endpointAt(subchannel?.getAddress() ?? '')?.id ?? '';
  return {
    pick: (args) => {
      let result = picker.pick(args);
      // If only avoided instances are connected, the last pick stands.
      for (let left = resolver.avoided; left > 0 && resolver.isAvoided(idOf(result)); left--)
        result = picker.pick(args);
      const id = idOf(result);
      if (id === '') return result;
      return {
        ...result,
        onCallEnded: (code, details, trailer) => {
          result.onCallEnded?.(code, details, trailer);
          resolver.ended(id, { erred: faultCodes.has(code) });
        },
      };
    },
  };
}
