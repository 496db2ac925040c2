import type { Clock } from '../../../base/clock.ts';
import type { Replica } from '../../../core/replica/types.ts';
import type { ServiceName } from '../../../core/state-machine/interfaces.ts';
import type { TlsPolicy, TrustPolicy } from '../../../core/state-machine/tables/policy-table.ts';
import type { CallerRule } from '../../../domain/security/caller-rule.ts';
import type { ProgramRun, SeenCaller } from '../../../domain/security/relays.ts';
import type { Access } from '../../auth/access.ts';
import type { ServiceView } from '../../routing/service-view.ts';

/** What a certificate for a service says. */
interface CertificateRequest {
  readonly uri: string;
  readonly dnsName: string;
  /** SubjectPublicKeyInfo in DER. */
  readonly publicKey: Uint8Array;
  readonly lifetimeMs: number;
}

/** An intermediate certificate authority whose key this member has. */
export interface Issuer {
  /** Unix ms. */
  readonly expiresMs: number;
  /** Resolves with the certificate and its chain, as PEM. */
  sign(request: CertificateRequest): Promise<string>;
}

/** Returns the member's issuer of a root in PEM, or why it has none. */
export type IssuerOf = (root: string) => Issuer | string;

export interface IdentityParts {
  readonly access: Access;
  readonly replica: Replica;
  readonly clock: Clock;
  readonly view: ServiceView;
}

export interface IssueRequest extends ServiceName {
  readonly publicKey: Uint8Array;
}

/** See rollcall.v1.SyncIdentityRequest. */
export interface SyncRequest extends ServiceName {
  readonly program: string;
  readonly expiresMs: number;
  readonly failure: string;
  readonly roots: readonly string[];
  /** The roots of its own certificate, and of those on its open connections. */
  readonly usedRoots: readonly string[];
  /** `timeMs` is an age. */
  readonly callers: readonly SeenCaller[];
  readonly keptRule: GivenRule | undefined;
  readonly keptTls: TlsPolicy | undefined;
  readonly run: ProgramRun | undefined;
}

export interface ForgetProgramsRequest extends ServiceName {
  /** Empty: all. */
  readonly programs: readonly string[];
  readonly reason: string;
}

/** `identity` may be empty, and `callers` may name services. */
export type GivenRule = Omit<CallerRule, 'serverName'>;

interface Change {
  readonly ifRevision: number | undefined;
  readonly reason: string;
  readonly force: boolean;
}

export interface SetTrustRequest extends Change {
  readonly trust: Pick<TrustPolicy, 'domain' | 'lifetimeMs' | 'roots'>;
}

export interface SetCallersRequest extends Change, ServiceName {
  readonly rule: GivenRule | undefined;
}
