/** The timeout of one step, on a machine that also runs other tests. */
export const stepMs = 40_000;
