import { must } from '../../../src/base/assert.ts';
import { SeededRandom } from '../../../src/base/random.ts';
import { type Client, clients } from './datacenter.ts';
import { type Check, healthPort, httpStatuses, type Pair } from './pair.ts';

type Request = readonly [line: string, body?: unknown];

const statuses = ['passing', ...Object.keys(httpStatuses)];
/** Both machines use the same ids, and the two roles of `db` share a port. */
const services = [
  { ID: 'web-1', Name: 'web', Port: 8_001 },
  { ID: 'web-2', Name: 'web', Port: 8_002 },
  { ID: 'db-primary', Name: 'db', Port: 5_432, Tags: ['primary'] },
  { ID: 'db-replica', Name: 'db', Port: 5_432, Tags: ['replica'] },
];

/** Changes services, checks, sessions and keys in the same way on both sides. */
export class RandomSteps {
  readonly #pair: Pair;
  readonly #random: SeededRandom;
  #sessions = 0;

  constructor(pair: Pair, seed: number) {
    this.#pair = pair;
    this.#random = new SeededRandom(seed);
  }

  /** Makes one change, and describes it. */
  async next(): Promise<string> {
    const from = this.#pick(clients);
    const checks = await this.#pair.list<Check>(from, 'agent/checks');
    const probed = checks.filter((check) => check.Type === 'http');
    if (probed.length > 0 && this.#random.below('kind', 6) === 0) {
      const change = [`${from}/${this.#pick(probed).ServiceID}`, this.#pick(statuses)] as const;
      this.#pair.health.set(...change);
      return change.join(' becomes ');
    }
    const reported = checks.filter((check) => check.Type === 'ttl');
    const ids = reported.map((check) => check.CheckID);
    const ofServices = [...(await this.#serviceRequests(from, checks)), this.#catalogRequest(), this.#catalogRequest()];
    const [line, body] = this.#pick(
      this.#pick([ofServices, this.#checkRequests(reported), await this.#keyRequests(ids)]),
    );
    return `${from}: ${line} ${JSON.stringify(body) ?? ''}: ${await this.#pair.write(from, line, body)}`;
  }

  async #serviceRequests(from: Client, checks: readonly Check[]): Promise<Request[]> {
    const registrations = Array.from({ length: 3 }, () => this.#registration(checks));
    const present = await this.#pair.list<{ ID: string }>(from, 'agent/services');
    if (present.length === 0) return registrations;
    const { ID } = this.#pick(present);
    const maintenance = `?enable=${this.#pick([true, false, false])}${this.#pick(['', '&reason=upgrade'])}`;
    return [
      ...registrations,
      [`PUT agent/service/deregister/${ID}`],
      [`PUT agent/service/maintenance/${ID}${maintenance}`],
      [`PUT agent/maintenance${maintenance}`],
      ['PUT agent/check/register', { Name: `extra-${ID}`, ServiceID: ID, TTL: '1h', Status: 'passing' }],
    ];
  }

  #registration(checks: readonly Check[]): Request {
    const service = this.#pick(services);
    const http = {
      CheckID: `http-${service.ID}`,
      HTTP: `http://localhost:${healthPort}/${service.ID}`,
      Interval: '1s',
    };
    const ttl = { TTL: '1h', Status: this.#pick([undefined, ...statuses]) };
    const body = {
      ...service,
      ...this.#pick([{}, { Meta: { version: '2' } }, { Weights: { Passing: 10, Warning: 2 } }]),
      Checks: this.#pick([[], [ttl], [http], [http, ttl], [ttl, ttl]]),
    };
    // Replacing checks during maintenance is a documented difference.
    const isDrained = checks.some((check) => check.ServiceID === service.ID && check.Type === 'maintenance');
    const replaces = this.#pick([false, !isDrained]);
    return [`PUT agent/service/register${replaces ? '?replace-existing-checks=true' : ''}`, body];
  }

  #checkRequests(checks: readonly Check[]): Request[] {
    const ofNode: Request = ['PUT agent/check/register', { Name: 'disk', TTL: '1h', Status: this.#pick(statuses) }];
    if (checks.length === 0) return [ofNode];
    const { CheckID: id, Output: output, Status: former } = this.#pick(checks);
    const status = this.#pick(statuses);
    // Both agents delay a new output for minutes unless the status changes too.
    const note = status === former ? output : `was-${former}`;
    return [
      ofNode,
      [`PUT agent/check/update/${id}`, { Status: status, Output: note }],
      [`PUT agent/check/${status === 'critical' ? 'fail' : status.slice(0, 4)}/${id}?note=${note}`],
      [`PUT agent/check/deregister/${id}`],
    ];
  }

  async #keyRequests(checks: readonly string[]): Promise<Request[]> {
    const key = `kv/app/${encodeURI(this.#pick(['a', 'two words', 'dir/é']))}`;
    const session = {
      Name: `session-${this.#sessions++}`,
      Behavior: this.#pick(['release', 'delete']),
      LockDelay: '1ms',
      Checks: ['serfHealth', ...(checks.length === 0 ? [] : [this.#pick(checks)])],
    };
    const requests: Request[] = [
      ['PUT session/create', session],
      this.#pick<Request>([[`PUT ${key}?flags=7`, 'set'], [`PUT ${key}?cas=0`, 'new'], [`DELETE ${key}`]]),
    ];
    const open = (await this.#pair.list<{ Name: string }>('alpha', 'session/list')).map(({ Name }) => Name).sort();
    if (open.length === 0) return requests;
    const [name, lock] = [this.#pick(open), `kv/app/lock-${this.#pick([1, 2])}`];
    return [
      ...requests,
      [`PUT ${lock}?acquire=<${name}>`, name],
      [this.#pick([`PUT ${lock}?release=<${name}>`, `PUT session/destroy/<${name}>`, `PUT session/renew/<${name}>`])],
    ];
  }

  #catalogRequest(): Request {
    const Service = { ID: 'hosted', Service: 'web', Port: this.#pick([80, 81]) };
    const subject = this.#pick([{ Name: 'ping' }, { Name: 'lag', ServiceID: 'hosted' }]);
    const body = {
      Node: 'outside',
      Address: '10.0.0.99',
      Service,
      Check: { ...subject, Status: this.#pick(statuses) },
    };
    if (this.#pick([true, true, false])) return ['PUT catalog/register', body];
    return [
      'PUT catalog/deregister',
      { Node: 'outside', ...this.#pick([{}, { ServiceID: 'hosted' }, { CheckID: 'ping' }]) },
    ];
  }

  #pick<T>(items: readonly T[]): T {
    return must(items.map((item) => ({ item }))[this.#random.below('pick', items.length)], 'an item').item;
  }
}
