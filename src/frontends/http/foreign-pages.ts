import type { IncomingMessage } from 'node:http';
import { isIP } from 'node:net';
import { connectionIdOf } from '../../registry/auth/connections.ts';
import { bearerToken, type Credentials } from '../../registry/auth/credentials.ts';
import { RollcallError } from '../../base/errors.ts';
import type { Route } from '../../daemon/http/routes.ts';

/** Of a name in an error. */
const shownMax = 100;

export interface ForeignPagesOptions {
  readonly credentials: Credentials;
  /** Whether a host name is one of this member, so that no other site can have it. Not asked about addresses. */
  readonly isOwnName: (name: string) => boolean;
}

/**
 * Keeps pages of other sites out: the address of their reader is no credential. Such a page can call a member under the
 * member's address, which its browser tells by the origin, or it can give a name of its own that address. A token that
 * counts shows that the caller is no such page.
 */
export class ForeignPages {
  readonly #options: ForeignPagesOptions;

  constructor(options: ForeignPagesOptions) {
    this.#options = options;
  }

  /** Rejects with PERMISSION_DENIED. */
  async refuse(request: IncomingMessage, route: Route | undefined): Promise<void> {
    const problem = this.#problemOf(request, route);
    if (problem === undefined) return;
    const { credentials } = this.#options;
    const token = route?.tokenOf?.(request) ?? bearerToken(request.headers.authorization);
    if (token !== undefined) {
      const verified = await credentials.verify(token);
      const identity = credentials.identityOf(connectionIdOf(request.socket), token, verified);
      if (identity.problem === undefined) return;
      // The member may soon know the token.
      if (identity.problem.retryAfterMs !== undefined) throw identity.problem;
    }
    throw new RollcallError('PERMISSION_DENIED', `${problem}, or send a valid token`);
  }

  #problemOf({ headers }: IncomingMessage, route: Route | undefined): string | undefined {
    const { host = '', origin } = headers;
    const site = headers['sec-fetch-site'];
    const foreign = 'a page of another site may not call this member: open the page at an address of the member';
    if (origin !== undefined && origin !== `http://${host}` && origin !== `https://${host}`) return foreign;
    const { byAnyName } = route ?? { byAnyName: 'anybody' };
    if (byAnyName === 'anybody') return undefined;
    if (site === 'cross-site') return foreign;
    // Browsers read over plain HTTP without naming origin or site. They always name languages, whatever a page does.
    const isOfPage = headers['accept-language'] !== undefined && headers['sec-fetch-mode'] === undefined;
    const mayBePage = byAnyName === undefined || origin !== undefined || site !== undefined || isOfPage;
    if (!mayBePage || this.#isOwn(host)) return undefined;
    const name = JSON.stringify(host.slice(0, shownMax));
    return `this member does not know its name ${name}: use an address, add the name to listen.webNames`;
  }

  /** @param host The header. Browsers always send it. */
  #isOwn(host: string): boolean {
    const name = host
      .toLowerCase()
      .replace(/:\d+$/, '')
      .replace(/^\[(.*)\]$/, '$1');
    return name === '' || name === 'localhost' || isIP(name) !== 0 || this.#options.isOwnName(name);
  }
}
