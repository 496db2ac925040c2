/** @internal */
export { nextKeyOf, releasedKeyOf } from '../../domain/settings/special-keys.ts';
