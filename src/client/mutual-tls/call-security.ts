import type { CallerRule } from '../../domain/security/caller-rule.ts';
import { ClientError } from '../client-error.ts';
import type { IdentityFiles } from './identity-files.ts';
import { type CalledEndpoint, MutualTls } from './mutual-tls.ts';

/**
 * Decides how a program calls one service: as registered, with mutual TLS, or not at all.
 * @internal
 */
export class CallSecurity {
  readonly #service: string;
  readonly #files: IdentityFiles | undefined;
  readonly #unsubscribe: (() => void) | undefined;
  #rule: CallerRule | undefined;
  #tls: MutualTls | undefined;

  /** @param onRenewed Called when changed files have replaced the TLS settings. */
  constructor(service: string, files: IdentityFiles | undefined, onRenewed: () => void) {
    this.#service = service;
    this.#files = files;
    this.#unsubscribe = files?.onChange(() => {
      const before = this.#tls;
      if (this.tls !== before) onRenewed();
    });
  }

  /** Applies the held rule. */
  obey(rule: CallerRule | undefined): void {
    this.#rule = rule?.mode === 'open' ? undefined : rule;
    const held = this.#tls?.rule;
    if (held?.identity !== this.#rule?.identity || held?.serverName !== this.#rule?.serverName)
      this.#replace(undefined);
  }

  /** Undefined: calls go as registered, unless there is a `problem`. */
  get tls(): MutualTls | undefined {
    const rule = this.#rule;
    const set = rule && this.#files?.current;
    if (rule && set && set !== this.#tls?.set) this.#replace(new MutualTls(this.#service, rule, set));
    return this.#tls;
  }

  /** Why no call may be sent; undefined if calls may. */
  get problem(): ClientError | undefined {
    if (this.#rule === undefined || this.tls !== undefined) return undefined;
    if (this.#files === undefined && this.#rule.mode === 'report') return undefined;
    const message = this.#files
      ? `${this.#service} is called with an identity, but ${this.#files.problem}; check the program that writes the file`
      : `${this.#service} accepts only callers with an identity; ` +
        'start this program with `rollcall run --identity` or `rollcall identity`';
    return new ClientError('UNAUTHENTICATED', 'NO_IDENTITY', message);
  }

  /**
   * For calls that choose their instances without `pick`.
   *
   * @throws ClientError if there is a `problem`.
   */
  secured(endpoints: readonly CalledEndpoint[]): CalledEndpoint[] {
    const { problem, tls } = this;
    if (problem !== undefined) throw problem;
    return endpoints.map((endpoint) => ({ ...endpoint, ...tls?.pickFields }));
  }

  close(): void {
    this.#unsubscribe?.();
    this.#replace(undefined);
  }

  #replace(tls: MutualTls | undefined): void {
    this.#tls?.retire();
    this.#tls = tls;
  }
}
