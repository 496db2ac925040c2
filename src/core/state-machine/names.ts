import type { InstanceName } from './types.ts';

const namespaceName = /^[a-z0-9.-]{1,128}$/;
const serviceName = /^[a-z0-9._-]{1,128}$/;
// Printable ASCII without space, '"' and '/'.
const instanceId = /^[!#-.0-~]{1,256}$/;
const requestId = /^[!-~]{1,64}$/;

/** 1 to 128 of [a-z0-9-.]. */
export function isNamespace(text: string): boolean {
  return namespaceName.test(text);
}

/** 1 to 128 of [a-z0-9-._]; older members halt at "_": see the feature `service-underscore`. */
export function isServiceName(text: string): boolean {
  return serviceName.test(text);
}

/** 1 to 256 printable ASCII characters without space, '/' and '"'. */
export function isInstanceId(text: string): boolean {
  return instanceId.test(text);
}

/** Whether `isInstanceId` allows this character. */
export function isInstanceIdCode(code: number): boolean {
  return code > 0x20 && code < 0x7f && code !== 0x22 && code !== 0x2f;
}

/** 1 to 64 printable ASCII characters without space. */
export function isRequestId(text: string): boolean {
  return requestId.test(text);
}

export function isInstanceName(name: InstanceName): boolean {
  return isNamespace(name.namespace) && isServiceName(name.service) && isInstanceId(name.id);
}
