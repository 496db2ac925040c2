import type { ClientError } from '../../client/client-error.ts';

/** The error and the affected member, without the advice to retry: the command retries by itself. */
export function failureSummary({ message, address }: ClientError): string {
  const what = message.replace(/; (?:go on|try) .*$/, '');
  return address === undefined || what.includes(address) ? what : `${address}: ${what}`;
}

/** Printed if no response arrived for a while. */
export function retryNotice(error: ClientError): string {
  return `no answer yet: ${failureSummary(error)}; retrying`;
}
