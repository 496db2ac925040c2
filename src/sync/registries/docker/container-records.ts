// Turns the labels and the state of a container into an instance.
import { hostKey } from '../../../domain/instances/host.ts';
import { apiLimits } from '../../../domain/limits/api-limits.ts';
import { type Original, type SourceRecord, omitted } from '../../connector.ts';
import { addressOf, type Surroundings } from './container-address.ts';
import { type Container, oneOffLabel, serviceLabel, shortId } from './docker-api.ts';

interface LabelRule {
  readonly isValid: (value: string) => boolean;
  readonly advice: string;
}

const { portMax, protocolBytesMax, tagBytesMax, tagsMax, versionBytesMax } = apiLimits;

const labelRules: ReadonlyMap<string, LabelRule> = new Map<string, LabelRule>([
  [serviceLabel, { isValid: (value) => value !== '', advice: 'the name of the service' }],
  [
    'rollcall.port',
    {
      isValid: (value) => /^[1-9]\d*$/.test(value) && Number(value) <= portMax,
      advice: `the port inside the container, 1 to ${portMax}`,
    },
  ],
  [
    'rollcall.protocol',
    {
      isValid: (value) => /^[a-z0-9.-]+$/.test(value) && value.length <= protocolBytesMax,
      advice: 'a protocol such as http, https, grpc or tcp',
    },
  ],
  ['rollcall.network', { isValid: (value) => value !== '', advice: 'the name of a network' }],
  [
    'rollcall.version',
    { isValid: (value) => Buffer.byteLength(value) <= versionBytesMax, advice: `at most ${versionBytesMax} bytes` },
  ],
  [
    'rollcall.tags',
    {
      isValid: (value) =>
        tagsIn(value).length <= tagsMax && tagsIn(value).every((tag) => Buffer.byteLength(tag) <= tagBytesMax),
      advice: `at most ${tagsMax} tags of up to ${tagBytesMax} bytes, with commas`,
    },
  ],
]);

export interface RecordContext extends Surroundings {
  /** The name of the sync. */
  readonly name: string;
}

/** @returns The service and the record of a container that has the service label. */
export function recordOf(
  container: Container,
  isStopping: boolean,
  context: RecordContext,
): readonly [service: string, record: SourceRecord] {
  const { ExposedPorts, Labels } = container.Config;
  const [id, name] = [shortId(container.Id), container.Name.replace(/^\//, '')];
  const service = Labels[serviceLabel] || name;
  // A container loses its address just before it ends, which needs no attention.
  const skipped = (reason: string): readonly [string, SourceRecord] => [
    service,
    isStopping ? omitted(id) : { id, original: name, reason },
  ];
  if (Labels[oneOffLabel] === 'True')
    return [service, { id, original: name, reason: 'it is from `docker compose run`', isIntended: true }];
  const [mistake] = labelMistakes(Labels);
  if (mistake !== undefined) return skipped(mistake);

  const exposed = Object.keys(ExposedPorts).flatMap((each) => /^(\d+)(?:\/tcp)?$/.exec(each)?.[1] ?? []);
  const port = Labels['rollcall.port'] ?? (exposed.length === 1 ? exposed[0] : undefined);
  if (port === undefined) {
    const ports = exposed.length === 0 ? 'no TCP port' : `the ports ${exposed.join(', ')}`;
    return skipped(`it exposes ${ports}; set the label rollcall.port`);
  }
  const reached = addressOf(container, Number(port), context);
  if ('reason' in reached) return skipped(reached.reason);
  const version = Labels['rollcall.version'];
  return [
    service,
    {
      id,
      endpoints: [{ name: 'main', protocol: Labels['rollcall.protocol'] ?? 'http', ...reached }],
      status: isStopping ? 'draining' : statusOf(container),
      place: `container ${name}`,
      version,
      tags: tagsIn(Labels['rollcall.tags'] ?? ''),
      metadata: {
        // The address of a container does not identify its machine.
        [hostKey]: context.hostAddress || context.name,
        // Many tags of images are no semantic versions, so a version range cannot select them.
        ...(version && { version }),
      },
    },
  ];
}

function labelMistakes(labels: Readonly<Record<string, string>>): readonly string[] {
  return Object.entries(labels).flatMap(([label, value]) => {
    if (!label.startsWith('rollcall.')) return [];
    const rule = labelRules.get(label);
    if (rule === undefined) return `its label ${label} is unknown; write one of ${[...labelRules.keys()].join(', ')}`;
    return rule.isValid(value) ? [] : `its label ${label} is invalid; write ${rule.advice}`;
  });
}

function tagsIn(text: string): readonly string[] {
  return text.split(',').flatMap((tag) => tag.trim() || []);
}

function statusOf({ State }: Container): Original['status'] {
  const health = State.Health?.Status;
  return State.Status === 'paused' || health === 'unhealthy' ? 'down' : health === 'starting' ? 'starting' : 'up';
}
