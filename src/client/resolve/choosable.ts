import { type Choosable, copyLasting, idHashOf } from '../../base/choose-instances.ts';
import { originOf } from '../../base/copy-marks.ts';
import type { Endpoint, Instance } from '../types.ts';

/** As rollcall.v1.InstanceStatus numbers them; each other status means that nobody should call the instance. */
const status = { up: 2, other: 0xff };

/**
 * What decides whether an instance is called at one of its endpoints.
 * @internal
 */
export function choosableOf(
  instance: Instance,
  { address, port }: Endpoint,
): Choosable & Pick<Endpoint, 'address' | 'port'> {
  const { condition, consul, id, incarnation, metadata, route, version, weight, zone } = instance;
  return {
    id,
    address,
    port,
    weight,
    zone,
    version,
    route,
    status: instance.status === 'up' ? status.up : status.other,
    failure: condition?.failure === undefined ? 0 : 1,
    drained: condition?.drain !== undefined,
    idHash: idHashOf(id),
    lasting: originOf(metadata) !== undefined ? copyLasting : consul === undefined ? undefined : incarnation,
  };
}
