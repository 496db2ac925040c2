// The values of rollcall.v1.InstanceStatus.
export const statusStarting = 1;
export const statusUp = 2;
export const statusDraining = 3;
