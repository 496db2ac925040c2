import { execFile } from 'node:child_process';
import { chmodSync, createWriteStream, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { promisify } from 'node:util';
import { buffer } from 'node:stream/consumers';
import {
  type ContainerRuntimeClient,
  GenericContainer,
  getContainerRuntimeClient,
  Network,
  type StartedNetwork,
  type StartedTestContainer,
  Wait,
} from 'testcontainers';
import { must } from '../../../../src/base/assert.ts';
import { sleep } from '../../fixtures/waiting.ts';
import { undoProgram } from '../shim/build-shim.ts';
import { ShimControl } from '../shim/control.ts';
import { type ComposeService, readComposeService } from './compose-service.ts';
import { type MemberEndpoints, memberConfiguration } from './member-configuration.ts';
import {
  type Capability,
  endsInTime,
  memberNames,
  type Place,
  type PlaceOptions,
  type ProgramResult,
} from './place.ts';

/** Labels identify this process's resources, even if it is stopped before it has recorded them. */
const ownerLabel = 'rollcall.chaos';
const madeBy = { [ownerLabel]: `${process.pid}` };
const namePrefix = `rollcall-chaos-${process.pid}-`;
let made = 0;

/** Inside the network of the containers every member has the same ports. */
const ports = { client: 7_400, peer: 7_401, http: 7_402 } as const;
const faultsPath = '/faults';
const pauseTriesMax = 20;
const pauseRetryMs = 100;

type HostConfig = GenericContainer['hostConfig'];

/** Adds container settings that testcontainers does not expose. */
class PlacedContainer extends GenericContainer {
  readonly #more: HostConfig;

  constructor(image: string, more: HostConfig) {
    super(image);
    this.#more = more;
  }

  protected override beforeContainerCreated(): Promise<void> {
    // Published to this machine alone.
    for (const bindings of Object.values(this.hostConfig.PortBindings ?? {}) as { HostIp?: string }[][]) {
      for (const binding of bindings) binding.HostIp = '127.0.0.1';
    }
    Object.assign(this.hostConfig, this.#more);
    return Promise.resolve();
  }
}

interface Member {
  readonly endpoints: MemberEndpoints;
  /**
   * A long-lived container that owns the member's network and volume, so that addresses, packet filters and data
   * survive restarts of the member.
   */
  readonly holder: StartedTestContainer;
  readonly ip: string;
  /** Undefined before the first start. */
  container: StartedTestContainer | undefined;
}

export interface ContainerImages {
  /** The Rollcall image. */
  readonly member: string;
  /** An image with iptables. */
  readonly tools: string;
}

/** Members in containers, by testcontainers, set up as cluster-configs/compose.yaml says. */
export class ContainerPlace implements Place {
  readonly name = 'containers';
  onStart: (id: string) => void = () => undefined;
  readonly abilities: ReadonlySet<Capability>;
  readonly ids: readonly string[];
  readonly initial: readonly string[];
  readonly #options: PlaceOptions;
  readonly #images: ContainerImages;
  readonly #service: ComposeService = readComposeService();
  readonly #client: ContainerRuntimeClient;
  readonly #network: StartedNetwork;
  readonly #members = new Map<string, Member>();
  #closing: Promise<void> | undefined;

  private constructor(
    options: PlaceOptions,
    images: ContainerImages,
    client: ContainerRuntimeClient,
    network: StartedNetwork,
  ) {
    this.#options = options;
    this.#images = images;
    this.#client = client;
    this.#network = network;
    this.ids = memberNames(options.members + options.spares);
    this.initial = this.ids.slice(0, options.members);
    const abilities: Capability[] = ['network'];
    if (options.diskBytes !== undefined) abilities.push('small-disk');
    if (options.shim !== undefined) abilities.push('shim');
    this.abilities = new Set(abilities);
  }

  /** Makes network, volumes and holders; no member runs yet. */
  static async make(options: PlaceOptions, images: ContainerImages): Promise<ContainerPlace> {
    const client = await getContainerRuntimeClient();
    const place = new ContainerPlace(
      options,
      images,
      client,
      await new Network({ nextUuid: () => `${namePrefix}${++made}` }).start(),
    );
    // Wait for all before cleaning up, or a container still being created would leak.
    const held = await Promise.allSettled(place.ids.map((id) => place.#hold(id)));
    const failed = held.find((result) => result.status === 'rejected');
    if (failed === undefined) return place;
    await place.close();
    throw failed.reason;
  }

  clientAddressOf(id: string): string {
    return `127.0.0.1:${this.#member(id).holder.getMappedPort(ports.client)}`;
  }

  httpAddressOf(id: string): string {
    return `127.0.0.1:${this.#member(id).holder.getMappedPort(ports.http)}`;
  }

  peerAddressOf(id: string): string {
    return this.#member(id).endpoints.peer;
  }

  ipOf(id: string): string {
    return this.#member(id).ip;
  }

  async start(id: string): Promise<void> {
    const member = this.#member(id);
    this.onStart(id);
    if (member.container === undefined) member.container = await this.#create(member);
    else await this.#client.container.getById(member.container.getId()).start();
  }

  async end(id: string, signal: 'SIGKILL' | 'SIGTERM'): Promise<void> {
    if (!(await this.isRunning(id))) return;
    const container = this.#containerOf(id);
    const gone = container.wait();
    const kill = async (by: 'SIGKILL' | 'SIGTERM'): Promise<void> => {
      try {
        await container.kill({ signal: by });
      } catch (error) {
        // 409 means that the container has already exited.
        if ((error as { readonly statusCode?: number }).statusCode !== 409) throw error;
      }
    };
    await kill(signal);
    await endsInTime(id, gone, () => kill('SIGKILL'));
  }

  async pause(id: string): Promise<void> {
    for (let tries = 1; ; tries++) {
      try {
        await this.#containerOf(id).pause();
        return;
      } catch (error) {
        // A process blocked on disk I/O cannot be frozen, and Docker gives up quickly.
        if (tries === pauseTriesMax || !String(error).includes('unable to freeze')) throw error;
        await sleep(pauseRetryMs);
      }
    }
  }

  async resume(id: string): Promise<void> {
    await this.#containerOf(id).unpause();
  }

  async isRunning(id: string): Promise<boolean> {
    if (this.#member(id).container === undefined) return false;
    return (await this.#containerOf(id).inspect()).State.Running;
  }

  run(id: string, command: readonly string[]): Promise<ProgramResult> {
    return this.#member(id).holder.exec([...command], { user: 'root' });
  }

  dataPathOf(id: string): string {
    return this.#member(id).endpoints.dataDirectory;
  }

  async copyData(id: string, to: string): Promise<void> {
    mkdirSync(to, { recursive: true });
    const path = this.dataPathOf(id);
    const archive = await this.#member(id).holder.copyArchiveFromContainer(path);
    // Use a file: tar skips the archive's trailing padding, and would close a pipe too early.
    const file = `${to}.tar`;
    await pipeline(archive, createWriteStream(file));
    await promisify(execFile)('tar', ['-x', '-f', file, '--strip-components=1', '--no-same-owner', '-C', to]);
    rmSync(file);
  }

  async logOf(id: string): Promise<string> {
    const { container } = this.#member(id);
    if (container === undefined) return '';
    const stream = await this.#containerOf(id).logs({ stdout: true, stderr: true, follow: false });
    return withoutHeaders(stream);
  }

  controlFileOf(id: string): string | undefined {
    return this.#options.shim === undefined ? undefined : join(this.#faultsOf(id), 'control');
  }

  async undoUnsynced(id: string): Promise<number> {
    const program = `/shim/${undoProgram}`;
    const { exitCode, output } = await this.run(id, ['node', program, this.dataPathOf(id), faultsPath]);
    if (exitCode !== 0) throw new Error(`${program} beside member ${id}: ${output}`);
    return Number(output);
  }

  close(): Promise<void> {
    return (this.#closing ??= this.#close());
  }

  async #close(): Promise<void> {
    const members = [...this.#members.values()];
    const now = { timeout: 0, removeVolumes: true };
    const failures: unknown[] = [];
    // One failed removal must not prevent the others.
    const all = async (steps: readonly Promise<unknown>[]): Promise<void> => {
      for (const step of await Promise.allSettled(steps)) if (step.status === 'rejected') failures.push(step.reason);
    };
    await all(members.map(async ({ container }) => container?.stop(now)));
    await all(members.map(({ holder }) => holder.stop(now)));
    await all(this.ids.map((id) => this.#removeVolume(id)));
    await all([this.#network.stop()]);
    if (failures.length > 0) throw new AggregateError(failures, 'not all that the run had made could be removed');
  }

  #volumeOf(id: string): string {
    return `${this.#network.getName()}-${id}`;
  }

  async #removeVolume(id: string): Promise<void> {
    try {
      await this.#client.container.dockerode.getVolume(this.#volumeOf(id)).remove();
    } catch (error) {
      // A holder that failed to start may have no volume.
      if ((error as { readonly statusCode?: number }).statusCode !== 404) throw error;
    }
  }

  async #hold(id: string): Promise<void> {
    const { dataPath } = this.#service;
    const holder = await new PlacedContainer(this.#images.tools, {
      Mounts: [this.#mountOf(id)],
      Binds: this.#shimBinds(id),
    })
      .withLabels(madeBy)
      .withEntrypoint(['sleep'])
      .withCommand(['infinity'])
      .withUser('root')
      .withNetwork(this.#network)
      .withNetworkAliases(id)
      .withExposedPorts(ports.client, ports.http)
      .withAddedCapabilities('NET_ADMIN')
      // Nothing listens on its ports before a member shares them.
      .withWaitStrategy(Wait.forSuccessfulCommand('true'))
      .start();
    const endpoints: MemberEndpoints = {
      id,
      peer: `${id}:${ports.peer}`,
      client: `${id}:${ports.client}`,
      listen: {
        client: `0.0.0.0:${ports.client}`,
        peer: `0.0.0.0:${ports.peer}`,
        http: `0.0.0.0:${ports.http}`,
      },
      // Use a subdirectory of the volume, so that faults can empty or rename it.
      dataDirectory: `${dataPath}/data`,
    };
    const ip = holder.getIpAddress(this.#network.getName());
    this.#members.set(id, { endpoints, holder, ip, container: undefined });
    await holder.exec(['chown', '1000:1000', dataPath], { user: 'root' });
  }

  #mountOf(id: string) {
    const { diskBytes } = this.#options;
    const options = { type: 'tmpfs', device: 'tmpfs', o: `size=${diskBytes}` };
    const driver = diskBytes === undefined ? {} : { DriverConfig: { Name: 'local', Options: options } };
    return {
      Type: 'volume' as const,
      Source: this.#volumeOf(id),
      Target: this.#service.dataPath,
      VolumeOptions: { NoCopy: true, Labels: {}, DriverConfig: { Name: 'local', Options: {} }, ...driver },
    };
  }

  async #create({ endpoints, holder }: Member): Promise<StartedTestContainer> {
    const { id } = endpoints;
    const { shim } = this.#options;
    const { isReadOnly, dropped, securityOptions, configurationPath } = this.#service;
    const configuration = join(this.#options.directory, `${id}.yaml`);
    const initial = this.initial.map((one) => this.#member(one).endpoints);
    writeFileSync(configuration, memberConfiguration(endpoints, initial, '16 MiB'));
    // The member runs as a different user.
    chmodSync(configuration, 0o644);
    return new PlacedContainer(this.#images.member, {
      ReadonlyRootfs: isReadOnly,
      CapDrop: [...dropped],
      SecurityOpt: [...securityOptions],
      Mounts: [this.#mountOf(id)],
      Binds: [`${configuration}:${configurationPath}:ro`, ...this.#shimBinds(id)],
    })
      .withLabels(madeBy)
      .withNetworkMode(`container:${holder.getId()}`)
      .withEnvironment(
        shim === undefined
          ? {}
          : {
              LD_PRELOAD: `/shim/${basename(shim)}`,
              ROLLCALL_FAULTS: faultsPath,
              ROLLCALL_FAULTS_DATA: endpoints.dataDirectory,
            },
      )
      .start();
  }

  #shimBinds(id: string): string[] {
    const { shim } = this.#options;
    if (shim === undefined) return [];
    mkdirSync(this.#faultsOf(id), { recursive: true });
    // The member runs as a different user, so the harness must create the control file first.
    chmodSync(this.#faultsOf(id), 0o777);
    new ShimControl(join(this.#faultsOf(id), 'control'));
    return [`${this.#faultsOf(id)}:${faultsPath}`, `${dirname(shim)}:/shim:ro`];
  }

  #faultsOf(id: string): string {
    return join(this.#options.directory, 'faults', id);
  }

  #containerOf(id: string) {
    const container = must(this.#member(id).container, `a container of member ${id}`);
    return this.#client.container.getById(container.getId());
  }

  #member(id: string): Member {
    return must(this.#members.get(id), `member ${id}`);
  }
}

/** Removes all containers, volumes and networks created by this process, even those in use. */
export async function removeAllContainers({ container }: ContainerRuntimeClient): Promise<void> {
  const { dockerode } = container;
  const filters = { label: [`${ownerLabel}=${process.pid}`] };
  const containers = await dockerode.listContainers({ all: true, filters });
  const removed = containers.map(({ Id }) => dockerode.getContainer(Id).remove({ force: true, v: true }));
  // Ignore failures: a container's owner may be removing it concurrently.
  await Promise.allSettled(removed);
  const { Volumes: volumes } = await dockerode.listVolumes({ filters: { name: [namePrefix] } });
  await Promise.allSettled(volumes.map(({ Name }) => dockerode.getVolume(Name).remove()));
  const networks = await dockerode.listNetworks({ filters: { name: [namePrefix] } });
  await Promise.allSettled(networks.map(({ Id }) => dockerode.getNetwork(Id).remove()));
}

/** Strips the 8-byte frame headers from the log of a container without a TTY. */
async function withoutHeaders(logs: NodeJS.ReadableStream | Buffer): Promise<string> {
  const bytes = Buffer.isBuffer(logs) ? logs : await buffer(logs);
  const pieces: Buffer[] = [];
  for (let at = 0; at + 8 <= bytes.length;) {
    const length = bytes.readUInt32BE(at + 4);
    pieces.push(bytes.subarray(at + 8, at + 8 + length));
    at += 8 + length;
  }
  return Buffer.concat(pieces).toString('utf8');
}
