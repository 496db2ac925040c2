import { describe, expect, it, vi } from 'vitest';
import { putPreserving } from '../../../src/cli/config/config-put.ts';
import { formatDateTime } from '../../../src/cli/access/credential-text.ts';
import { cliErrorOf } from '../../../src/cli/exit-codes.ts';
import type { RollcallClient } from '../../../src/client/client.ts';
import { ClientError } from '../../../src/client/client-error.ts';

describe('a credential', () => {
  it('shows its expiry to the minute', () => {
    expect(formatDateTime(Date.UTC(2027, 2, 21, 14, 5, 30))).toBe('2027-03-21 14:05 UTC');
  });

  it('gets a hint to replace it if it has expired', () => {
    const hintOf = (message: string): string | undefined =>
      cliErrorOf(new ClientError('UNAUTHENTICATED', 'UNAUTHENTICATED', message)).hint;
    expect(hintOf('the token has expired')).toContain('get a new token');
    expect(hintOf('a credential is required to read')).toContain('name your files');
  });
});

describe('a change of a key that the user may not read', () => {
  const denied = new ClientError('PERMISSION_DENIED', 'PERMISSION_DENIED', 'no right to read');

  it('leaves it to the members to keep it secret', async () => {
    const config = { get: () => Promise.reject(denied), put: vi.fn<RollcallClient['config']['put']>() };
    await putPreserving({ config } as unknown as RollcallClient, 'default', 'web/x', Buffer.from('1'), {});
    expect(config.put.mock.calls[0]?.[2]).toMatchObject({ secret: undefined });
  });
});
