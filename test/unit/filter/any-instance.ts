import type { InstanceFilter } from '../../../src/core/filter/types.ts';

/** The empty filter. */
export const anyInstance: InstanceFilter = {
  tags: [],
  metadata: [],
  versionRange: '',
  zones: [],
  regions: [],
  statuses: [],
  ids: [],
  addresses: [],
  ports: [],
  protocols: [],
  callable: false,
  except: [],
};
