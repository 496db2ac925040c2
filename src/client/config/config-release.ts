/** @internal */
export { isReached, valuesFor } from '../../domain/settings/releases.ts';
