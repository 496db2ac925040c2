import { requestTables, Verb } from '../../../gen/request-tables.ts';
import { accessBounds } from '../../../core/state-machine/tables/access-table.ts';
import { configBounds } from '../../../core/state-machine/tables/config-table.ts';
import { policyBounds } from '../../../core/state-machine/tables/policy-table.ts';
import { apiBounds } from '../../../base/limits/bounds.ts';

const { filterEndpointsMax } = apiBounds;
const { operationsMax } = configBounds;

/**
 * The wire format of all requests, with the maximum count of each repeated field and map. The limits stop a request
 * with a million empty elements before it becomes a million objects. They are listed by message, since methods share
 * messages; a missing limit fails to compile.
 */
export const tables = requestTables({
  BatchRegisterRequest: { items: apiBounds.batchItemsMax },
  InstanceFilter: {
    tags: apiBounds.filterTagsMax,
    metadata: apiBounds.filterMetadataMax,
    zones: apiBounds.filterZonesMax,
    regions: apiBounds.filterRegionsMax,
    statuses: apiBounds.filterStatusesMax,
    ids: apiBounds.filterIdsMax,
    addresses: filterEndpointsMax,
    ports: filterEndpointsMax,
    protocols: filterEndpointsMax,
    except: apiBounds.filterExceptionsMax,
  },
  Fallback: { clusters: policyBounds.clustersMax },
  HealthCheck: { headers: apiBounds.checkHeadersMax },
  InstanceSpec: {
    endpoints: apiBounds.endpointsMax,
    more_checks: apiBounds.moreChecksMax,
    tags: apiBounds.tagsMax,
    metadata: apiBounds.metadataPairsMax,
  },
  KeepAliveRequest: { lease_ids: apiBounds.leaseIdsMax },
  MetadataCondition: { values: apiBounds.filterValuesMax },
  ReportCallsRequest: { digests: apiBounds.mapDigestsPerReportMax },
  Role: { rules: accessBounds.rulesMax, identities: accessBounds.identitiesMax },
  Route: { shares: policyBounds.sharesMax },
  Rule: { verbs: Verb.length },
  ServiceTls: { names: policyBounds.tlsNamesMax },
  SetRemoteRequest: { servers: policyBounds.serversMax },
  SessionWrite: { operations: apiBounds.sessionOperationsMax },
  TxnConfigRequest: { compare: operationsMax, then: operationsMax, otherwise: operationsMax },
});
