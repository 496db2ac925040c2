import { type Copy, isUnusable, type Original, type Target } from '../../../../src/sync/connector.ts';

/** A callable instance at 10.0.0.2:80. */
export function originalWith(fields: Partial<Original> = {}): Original {
  return {
    id: 'a/1',
    endpoints: [{ name: 'main', protocol: 'http', address: '10.0.0.2', port: 80 }],
    status: 'up',
    ...fields,
  };
}

export function copyIn(target: Target, service: string, fields: Partial<Original> = {}): Copy {
  const copy = target.copyOf(service, originalWith(fields), service);
  if (isUnusable(copy)) throw new Error(`no copy: ${copy.reason}`);
  return copy;
}
