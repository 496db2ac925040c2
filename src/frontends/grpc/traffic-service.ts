import { parseGetMap, parseReportCalls } from '../../registry/api/traffic/parse-map.ts';
import {
  parseListPolicies,
  parseListRemotes,
  parseSetPolicy,
  parseSetRemote,
} from '../../registry/api/traffic/parse-policies.ts';
import {
  parseDrain,
  parseExplain,
  parseListWatchers,
  parseReportHealth,
  parseResolve,
  parseUndrain,
} from '../../registry/api/traffic/parse-traffic.ts';
import type { TrafficApi } from '../../registry/api/traffic/traffic-types.ts';
import type { CallContext } from './call-context.ts';
import { type GrpcService, ownService } from './grpc-service.ts';
import {
  renderDrain,
  renderExplain,
  renderGetMap,
  renderListPolicies,
  renderListRemotes,
  renderListWatchers,
  renderReportHealth,
  renderResolve,
  renderUndrain,
} from './render-traffic.ts';
import { unaryHandlers } from './unary-call.ts';

/** rollcall.v1.Traffic: parses, calls the use cases, renders. */
export function trafficService(traffic: TrafficApi, context: CallContext): GrpcService {
  return ownService(
    'Traffic',
    unaryHandlers(context, traffic, {
      resolve: [parseResolve, renderResolve],
      explain: [parseExplain, renderExplain],
      drain: [parseDrain, renderDrain],
      undrain: [parseUndrain, renderUndrain],
      setPolicy: [parseSetPolicy, renderUndrain],
      listPolicies: [parseListPolicies, renderListPolicies],
      setRemote: [parseSetRemote, renderUndrain],
      listRemotes: [parseListRemotes, renderListRemotes],
      listWatchers: [parseListWatchers, renderListWatchers],
      reportHealth: [parseReportHealth, renderReportHealth],
      reportCalls: [parseReportCalls, renderReportHealth],
      getMap: [parseGetMap, renderGetMap],
    }),
  );
}
