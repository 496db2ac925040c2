import { invalidField } from '../../../domain/errors.ts';
import { compileFilter, matchAll } from '../../../core/filter/compile-filter.ts';
import type { InstanceFilter, InstanceStatus, MetadataCondition, ViewMatcher } from '../../../core/filter/types.ts';
import { parseVersionRange } from '../../../core/filter/version-range.ts';
import { apiLimits } from '../../../domain/limits/api-limits.ts';
import { checkBytesMax, checkPresent, checkRange } from '../../../domain/limits/field-checks.ts';
import type { Decoded } from '../decoding/message-table.ts';
import type { tables } from '../decoding/request-tables.ts';
import { joinPath } from '../decoding/strict-decoder.ts';

type FilterMessage = Decoded<typeof tables.InstanceFilter>;
type ExceptionMessage = FilterMessage['values']['except'][number];
type ConditionMessage = FilterMessage['values']['metadata'][number];

/** By the numbers of rollcall.v1.InstanceStatus. No instance has the status "unspecified". */
const statusNames: readonly (InstanceStatus | undefined)[] = [undefined, 'STARTING', 'UP', 'DRAINING', 'DOWN'];

const unsupported = 'conditions that this member does not support; leave them out, or upgrade the member';

/**
 * Compiles the filter of a request. A missing or empty filter matches everything.
 *
 * @param path Where the filter is in its request.
 * @throws RollcallError INVALID_FIELD
 */
export function checkedFilter(filter: FilterMessage | undefined, path: string): ViewMatcher {
  if (filter === undefined) return matchAll;
  const { values, bytes, unknownFields } = filter;
  if (bytes.length > apiLimits.filterBytesMax) {
    throw invalidField(path, `has ${bytes.length} bytes, at most ${apiLimits.filterBytesMax} are allowed`);
  }
  const exceptions = values.except.map((exception, i) =>
    checkedException(exception, `${joinPath(path, 'except')}[${i}]`),
  );
  // Ignoring a condition would return instances that the caller does not want.
  if (unknownFields > 0) throw invalidField(path, `has ${unsupported}`);
  return compileFilter({ ...checkedConditions(values, path), except: exceptions });
}

function checkedException({ values, bytes, unknownFields }: ExceptionMessage, path: string): InstanceFilter {
  if (bytes.length === 0) throw invalidField(path, 'is empty and would exclude everything; set a condition');
  if (unknownFields > 0) {
    throw invalidField(path, `has an \`except\` of its own, or ${unsupported}`);
  }
  return { ...checkedConditions(values, path), except: [] };
}

function checkedConditions(values: ExceptionMessage['values'], path: string): Omit<InstanceFilter, 'except'> {
  checkTexts(joinPath(path, 'tags'), values.tags, apiLimits.tagBytesMax);
  checkTexts(joinPath(path, 'zones'), values.zones, apiLimits.localityBytesMax);
  checkTexts(joinPath(path, 'regions'), values.regions, apiLimits.localityBytesMax);
  checkVersionRange(joinPath(path, 'version_range'), values.version_range);
  checkTexts(joinPath(path, 'ids'), values.ids, apiLimits.idBytesMax);
  checkTexts(joinPath(path, 'addresses'), values.addresses, apiLimits.hostNameBytesMax);
  for (const [i, port] of values.ports.entries()) {
    checkRange(`${joinPath(path, 'ports')}[${i}]`, port, 1, apiLimits.portMax);
  }
  checkTexts(joinPath(path, 'protocols'), values.protocols, apiLimits.protocolBytesMax);
  return {
    tags: values.tags,
    metadata: values.metadata.map((condition, i) => checkedCondition(`${joinPath(path, 'metadata')}[${i}]`, condition)),
    versionRange: values.version_range,
    zones: values.zones,
    regions: values.regions,
    statuses: values.statuses.map((number, i) => checkedStatus(`${joinPath(path, 'statuses')}[${i}]`, number)),
    ids: values.ids,
    addresses: values.addresses,
    ports: values.ports,
    protocols: values.protocols,
    callable: values.callable,
  };
}

/** Rejects empty strings, which no instance has. */
function checkTexts(path: string, texts: readonly string[], bytesMax: number): void {
  for (const [i, text] of texts.entries()) {
    checkPresent(`${path}[${i}]`, text);
    checkBytesMax(`${path}[${i}]`, text, bytesMax);
  }
}

function checkVersionRange(path: string, text: string): void {
  checkBytesMax(path, text, apiLimits.versionRangeBytesMax);
  if (text === '') return;
  const outcome = parseVersionRange(text);
  if (outcome.kind === 'problem') throw invalidField(path, outcome.problem);
}

function checkedCondition(path: string, { values: fields }: ConditionMessage): MetadataCondition {
  const { key, operator, values } = fields;
  checkPresent(joinPath(path, 'key'), key);
  checkBytesMax(joinPath(path, 'key'), key, apiLimits.metadataKeyBytesMax);
  for (const [i, value] of values.entries()) {
    checkBytesMax(`${joinPath(path, 'values')}[${i}]`, value, apiLimits.metadataBytesMax);
  }
  const rejectValues = (allowed: string): never => {
    throw invalidField(joinPath(path, 'values'), `has ${values.length} elements, must have ${allowed}`);
  };
  switch (operator) {
    case 1:
      if (values.length !== 1) rejectValues('1 with EQUALS');
      return { key, operator: 'equals', values };
    case 2:
      if (values.length === 0) rejectValues(`1 to ${apiLimits.filterValuesMax} with IN`);
      return { key, operator: 'in', values };
    case 3:
      if (values.length > 0) rejectValues('none with EXISTS');
      return { key, operator: 'exists' };
    default:
      throw invalidField(joinPath(path, 'operator'), 'is missing, must be EQUALS, IN or EXISTS');
  }
}

function checkedStatus(path: string, number: number): InstanceStatus {
  const name = statusNames[number];
  if (name === undefined) throw invalidField(path, 'is unspecified, must be STARTING, UP, DRAINING or DOWN');
  return name;
}
