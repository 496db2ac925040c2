import type {
  handleServerStreamingCall,
  handleUnaryCall,
  ServerWritableStream,
  ServiceDefinition,
  UntypedServiceImplementation,
} from '@grpc/grpc-js';
import { status } from '@grpc/grpc-js';
import { grpc } from '../../gen/rollcall.js';
import type { GrpcService } from './grpc-service.ts';
import { bytesService } from './method-table.ts';
import { type EndableStream, OpenStreams } from './open-streams.ts';
import { checkedService } from './standard-requests.ts';
import { callStatusOf } from './status-errors.ts';

const { HealthCheckRequest, HealthCheckResponse, HealthListRequest, HealthListResponse } = grpc.health.v1;
const { SERVING, NOT_SERVING, SERVICE_UNKNOWN } = HealthCheckResponse.ServingStatus;

type ServiceRequest = Pick<grpc.health.v1.HealthCheckRequest, 'service'>;

interface HealthWatch extends EndableStream {
  notify(): void;
}

/**
 * grpc.health.v1.Health for the whole server ('') and each named service. NOT_SERVING at first. Keeps its Watch
 * streams, which never end by themselves, to end them when the member stops.
 */
export class HealthService implements GrpcService {
  readonly definition: ServiceDefinition;
  readonly implementation: UntypedServiceImplementation;
  readonly permissions = 'anybody';
  readonly #services: readonly string[];
  readonly #watches = new OpenStreams<HealthWatch>(() => undefined);
  readonly streams = [this.#watches];
  #serving = false;

  constructor(services: readonly string[]) {
    this.#services = ['', ...services];
    const shapes = { Check: 'unary', Watch: 'server-stream', List: 'unary' } as const;
    const methods = Object.entries(bytesService('grpc.health.v1.Health', shapes)).map(([name, method]) => {
      const request = name === 'List' ? HealthListRequest : HealthCheckRequest;
      return [name, { ...method, requestDeserialize: (bytes: Buffer) => request.decode(bytes) }];
    });
    const check: handleUnaryCall<ServiceRequest, Buffer> = ({ request: { service } }, callback) => {
      if (this.#services.includes(service)) callback(null, this.#responseFor(service));
      else callback({ code: status.NOT_FOUND, details: `Health status unknown for service ${service}` });
    };
    const watch: handleServerStreamingCall<ServiceRequest, Buffer> = (call) => this.#watch(call);
    const list: handleUnaryCall<object, Buffer> = (_call, callback) => {
      const statuses = Object.fromEntries(this.#services.map((service) => [service, { status: this.#status }]));
      callback(null, Buffer.from(HealthListResponse.encode({ statuses }).finish()));
    };
    const checked = checkedService(Object.fromEntries(methods) as ServiceDefinition, {
      Check: check,
      Watch: watch,
      List: list,
    });
    this.definition = checked.definition;
    this.implementation = checked.implementation;
  }

  setServing(serving: boolean): void {
    if (serving === this.#serving) return;
    this.#serving = serving;
    this.#watches.forEach((watch) => watch.notify());
  }

  get #status(): grpc.health.v1.HealthCheckResponse.ServingStatus {
    return this.#serving ? SERVING : NOT_SERVING;
  }

  #responseFor(service: string): Buffer {
    const known = this.#services.includes(service);
    return Buffer.from(HealthCheckResponse.encode({ status: known ? this.#status : SERVICE_UNKNOWN }).finish());
  }

  #watch(call: ServerWritableStream<ServiceRequest, Buffer>): void {
    const { service } = call.request;
    const watch: HealthWatch = {
      caller: undefined,
      notify: () => {
        if (this.#services.includes(service)) call.write(this.#responseFor(service));
      },
      endWith: (error) => {
        this.#watches.remove(watch);
        call.emit('error', callStatusOf(error));
      },
    };
    this.#watches.add(watch);
    call.on('cancelled', () => this.#watches.remove(watch));
    call.write(this.#responseFor(service));
  }
}
