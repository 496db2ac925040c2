import { permissions } from '../../../src/registry/api/methods/all.ts';
import { Access } from '../../../src/registry/auth/access.ts';
import { RegistryDriver } from './registry-driver.ts';

const { state } = new RegistryDriver();

/** Allows what a cluster without rules allows: everything except the administration of roles and tokens. */
export function permissiveAccess(): Access {
  return new Access({
    permissions,
    state: () => state,
    administrators: [],
    wallMs: () => 0,
    onRejected: () => undefined,
    onChanged: () => undefined,
  });
}
