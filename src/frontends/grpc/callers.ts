import { type Metadata, status } from '@grpc/grpc-js';
import { bearerToken, type Credentials, type Verdict } from '../../registry/auth/credentials.ts';
import type { Identity } from '../../registry/auth/identity.ts';
import type { StreamRefusal } from '../../core/transport/stream-guard.ts';

/** The part of a call that says who calls. */
export interface CredentialedCall {
  readonly metadata?: Pick<Metadata, 'get'>;
  /** A call of grpc-js has it in `connectionHeader`. */
  readonly connectionId?: string;
  getPeer(): string;
}

/** Health checks and reflection need no credential. */
const openPath = /^\/grpc\.(?:health|reflection)\./;

/** A call of grpc-js does not show its connection. So each call gets this header, whatever its client has sent. */
export const connectionHeader = 'rollcall-connection';

/** Finds out who makes a call. */
export class Callers {
  readonly #credentials: Credentials;
  /** Of calls whose token took time. */
  readonly #verified = new WeakMap<CredentialedCall, Verdict>();

  constructor(credentials: Credentials) {
    this.#credentials = credentials;
  }

  /** Why a call is refused before anything of it is read; undefined: it is not. Each call has to pass here first. */
  refusal(path: string, connectionId: string, hasToken: boolean): StreamRefusal | undefined {
    const refusal = hasToken ? undefined : this.#credentials.refusalOf(connectionId);
    return refusal === undefined || openPath.test(path)
      ? undefined
      : { code: status.UNAUTHENTICATED, message: refusal };
  }

  /** Wait for it before `of`. Undefined for most calls: nothing takes time. */
  prepare(call: CredentialedCall): Promise<void> | undefined {
    return this.#credentials.verify(tokenOf(call))?.then((verdict) => void this.#verified.set(call, verdict));
  }

  /** Throws UNAUTHENTICATED if neither the connection nor the call has a credential that counts. */
  of(call: CredentialedCall): Identity {
    const connectionId = call.connectionId ?? headerOf(call, connectionHeader) ?? '';
    return this.#credentials.identityOf(connectionId, tokenOf(call), this.#verified.get(call));
  }
}

function tokenOf(call: CredentialedCall): string | undefined {
  return bearerToken(headerOf(call, 'authorization'));
}

function headerOf({ metadata }: CredentialedCall, name: string): string | undefined {
  const [value] = metadata?.get(name) ?? [];
  return value?.toString();
}
