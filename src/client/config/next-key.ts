/** @internal */
export { nextKeyOf, releasedKeyOf } from '../../base/settings/special-keys.ts';
