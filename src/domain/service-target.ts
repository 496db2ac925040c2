/** @param target `namespace/service`, or ''. */
export function namesOf(target: string): { readonly namespace: string; readonly service: string } {
  const [namespace = '', service = ''] = target.split('/');
  return { namespace, service };
}

/** The name of a service or key in a sentence. */
export function shortName(target: string): string {
  return target.replace(/^default\//, '');
}
