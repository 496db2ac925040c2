/** @internal */
export { isReached, valuesFor } from '../../base/settings/releases.ts';
