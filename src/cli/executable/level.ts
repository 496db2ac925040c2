// Apart from the other packages, since each member needs it at its start.
export const packages = { 'classic-level': () => require('classic-level') as unknown };
