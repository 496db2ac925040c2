import type { ServerDuplexStream, ServiceDefinition, UntypedServiceImplementation } from '@grpc/grpc-js';
import type { ReflectionService } from '@grpc/reflection';
import { must } from '../../base/assert.ts';
import { requireOf } from '../../base/system-program.ts';
import { fileDescriptors } from './file-descriptors.ts';
import type { GrpcService } from './grpc-service.ts';
import { checkedService } from './standard-requests.ts';

/** v1alpha is for older tools. */
const reflectionNames = ['grpc.reflection.v1.ServerReflection', 'grpc.reflection.v1alpha.ServerReflection'];
const methodName = 'ServerReflectionInfo';

/** Loaded on first use, during a call. */
const load = requireOf(import.meta.filename) as (name: '@grpc/reflection') => {
  readonly ReflectionService: typeof ReflectionService;
};

interface ReflectedMethod {
  readonly definition: ServiceDefinition[string];
  readonly handle: (call: ServerDuplexStream<unknown, unknown>) => void;
}

/**
 * Server reflection for the public services. Prepares its data on the first request: few members need it, and it would
 * add a tenth to the start time.
 */
export function reflectionServices(): GrpcService[] {
  let made: ReadonlyMap<string, ReflectedMethod> | undefined;
  return reflectionNames.map((name) => {
    const path = `/${name}/${methodName}`;
    const method = (): ReflectedMethod => must((made ??= reflectedMethods()).get(path), path);
    const definition: ServiceDefinition = {
      [methodName]: {
        path,
        requestStream: true,
        responseStream: true,
        requestSerialize: (value) => method().definition.requestSerialize(value),
        requestDeserialize: (bytes) => method().definition.requestDeserialize(bytes) as unknown,
        responseSerialize: (value) => method().definition.responseSerialize(value),
        responseDeserialize: (bytes) => method().definition.responseDeserialize(bytes) as unknown,
      },
    };
    const handle: ReflectedMethod['handle'] = (call) => method().handle(call);
    const implementation = { [methodName]: handle } as UntypedServiceImplementation;
    return { definition, implementation, permissions: 'anybody' };
  });
}

/** By path. */
function reflectedMethods(): ReadonlyMap<string, ReflectedMethod> {
  const methods = new Map<string, ReflectedMethod>();
  const files = { fileDescriptorProtos: fileDescriptors() };
  // The type needs a package of proto-loader, but only the descriptors of its entries are read.
  const packageDefinition = { rollcall: files } as unknown as ConstructorParameters<typeof ReflectionService>[0];
  const reflection = load('@grpc/reflection');
  new reflection.ReflectionService(packageDefinition).addToServer({
    addService: (given, handlers) => {
      const checked = checkedService(given, handlers);
      const definition = must(checked.definition[methodName], methodName);
      const handle = checked.implementation[methodName] as unknown as ReflectedMethod['handle'];
      methods.set(definition.path, { definition, handle });
    },
  });
  return methods;
}
