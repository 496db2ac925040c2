import { isError } from '../is-error.ts';

/** Whether a server could not listen at its address. */
export function isListenError(error: unknown): error is NodeJS.ErrnoException {
  return isError(error) && 'syscall' in error && error.syscall === 'listen';
}

/** Describes the error and its likely cause. */
export function listenErrorText({ code, message }: NodeJS.ErrnoException): string {
  const text = `cannot listen: ${message}`;
  if (code === 'EADDRNOTAVAIL') return `${text}. This machine does not have the address.`;
  if (code === 'EACCES') return `${text}. Ports below 1024 require privileges.`;
  return `${text}. Is another member running here?`;
}
