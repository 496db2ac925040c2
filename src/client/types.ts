// Programs import all these types from here.
export type * from './admin/access-types.ts';
export type * from './admin/cluster-types.ts';
export type * from './admin/problem-types.ts';
export type * from './registry-types.ts';
export type * from './traffic/inventory-types.ts';
export type * from './traffic/map-types.ts';
export type * from './traffic/policy-types.ts';
export type * from './traffic/remote-types.ts';
export type * from './traffic/traffic-types.ts';
