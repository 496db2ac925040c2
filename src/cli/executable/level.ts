// Separate from the other packages, because every member needs these at startup.
import { loadAddon } from './addons.ts';

export const packages = {
  'classic-level': () => require('classic-level') as unknown,
  [`@koromix/koffi-linux-${process.arch}`]: () => loadAddon('koffi'),
};
