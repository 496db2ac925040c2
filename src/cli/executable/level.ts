// Separate from the other packages, because every member needs it at startup.
export const packages = { 'classic-level': () => require('classic-level') as unknown };
