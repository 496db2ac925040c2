import { transportSuite } from '../../kit/support/conformance/transport-suite.ts';
import { grpcTwin, memoryTwin } from '../../kit/support/transport/twins.ts';

transportSuite('memory', () => memoryTwin());
transportSuite('gRPC', () => grpcTwin());
