import { transportSuite } from '../../kit/support/conformance/transport-suite.ts';
import { grpcRig, memoryRig } from '../../kit/support/transport/rigs.ts';

transportSuite('memory', () => memoryRig());
transportSuite('gRPC', () => grpcRig());
