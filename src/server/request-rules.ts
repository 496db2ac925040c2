// How members validate, complete and judge requests, for commands that check files or preview changes.
export { parsePutRole } from '../registry/api/access/parse-access.ts';
export { completedRule, enforcingRiskOf, riskOf, tlsRiskOf } from '../registry/api/issuer/caller-rules.ts';
export { parseSetCallers } from '../registry/api/issuer/parse-identity.ts';
export { relayedOf } from '../registry/api/issuer/relayed-instances.ts';
export { parseSetPolicy } from '../registry/api/traffic/parse-policies.ts';
