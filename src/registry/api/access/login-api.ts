import { RollcallError } from '../../../domain/errors.ts';
import type { Login } from '../../../gen/responses.ts';
import type { Access } from '../../auth/access.ts';
import type { CompanyLogin, Renewed } from '../../auth/company-login.ts';
import { loggedOut } from '../../auth/credentials.ts';
import type { Caller } from '../types.ts';

/** Records in the cluster that a login has ended. */
type EndLogin = (id: string, person: Caller) => Promise<void>;

/** The calls of the company login. Anybody may make them: the provider decides who gets a token. */
export class LoginApi {
  readonly #login: CompanyLogin | undefined;
  readonly #access: Access;
  readonly #end: EndLogin;

  constructor(login: CompanyLogin | undefined, access: Access, end: EndLogin) {
    this.#login = login;
    this.#access = access;
    this.#end = end;
  }

  /** '': there is no company login. */
  get issuer(): string {
    return this.#login?.issuer ?? '';
  }

  async start(redirectUri: string): Promise<{ readonly url: string; readonly pending: string }> {
    return this.#configured.start(redirectUri);
  }

  async finish(pending: string, query: string, { origin }: Caller): Promise<Login> {
    const login = await this.#configured.finish(pending, query, this.#isNamed, origin.replace(/:\d+$/, ''));
    const { groups: identities, identity: actor } = login;
    this.#access.changed({ method: 'FinishLogin', actor, origin, target: actor, revision: 0, reason: '', identities });
    return login;
  }

  async renew(renewal: string): Promise<Renewed> {
    const open = await this.#configured.loginOf(renewal);
    if (open !== undefined && this.#access.isLoginEnded(open.id)) throw loggedOut();
    return this.#configured.renew(renewal, this.#isNamed);
  }

  async end(renewal: string, caller: Caller): Promise<void> {
    const open = await this.#configured.loginOf(renewal);
    if (open !== undefined) await this.#end(open.id, { ...caller, actor: open.actor });
  }

  readonly #isNamed = (group: string): boolean => this.#access.names(group);

  get #configured(): CompanyLogin {
    if (this.#login !== undefined) return this.#login;
    const message = 'this member has no company login; an administrator can add auth.oidc to its configuration';
    throw new RollcallError('LOGIN_UNAVAILABLE', message);
  }
}
