import { readFile } from 'node:fs/promises';
import { request } from 'node:https';
import { json } from 'node:stream/consumers';
import { checkServerName } from '../../../base/net/server-name.ts';
import { CliError, exitCodes } from '../../exit-codes.ts';
import type { Plan } from './plan.ts';

/** The objects of one member in Kubernetes. */
export interface Workload {
  readonly set?: MemberSet | undefined;
  readonly pod?: MemberPod | undefined;
}

interface MemberSet {
  readonly name: string;
  /** The revision that a new pod gets. Undefined: the controller has not seen the last change yet. */
  readonly revision: string | undefined;
  readonly volumes: string;
}

export interface MemberPod {
  readonly name: string;
  readonly uid: string;
  readonly revision: string;
  readonly isReady: boolean;
  /** Its member is ready, even if a container beside it is not. */
  readonly isMemberReady: boolean;
  readonly isTerminating: boolean;
  /** No node fits it. */
  readonly isUnschedulable: boolean;
  /** Of all its containers. */
  readonly restarts: number;
  /** Why it does not run; '' if unknown. */
  readonly trouble: string;
}

export interface Workloads {
  /** By member id. */
  list(): Promise<ReadonlyMap<string, Workload>>;
  /** Does nothing if the pod has been replaced meanwhile. */
  deletePod(pod: MemberPod): Promise<void>;
}

/** A failure of the API server that may pass. */
export class ApiUnavailable extends Error {}

interface Metadata {
  readonly name: string;
  readonly uid: string;
  readonly generation?: number;
  readonly deletionTimestamp?: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations?: Readonly<Record<string, string>>;
}

interface SetObject {
  readonly metadata: Metadata;
  readonly status?: { readonly observedGeneration?: number; readonly updateRevision?: string };
}

interface Explained {
  readonly reason?: string;
  readonly message?: string;
}

interface ContainerStatus {
  readonly name: string;
  readonly ready?: boolean;
  readonly restartCount: number;
  readonly state?: { readonly waiting?: Explained; readonly terminated?: Explained };
  readonly lastState?: { readonly terminated?: Explained };
}

interface PodObject {
  readonly metadata: Metadata;
  readonly status?: {
    readonly conditions?: readonly (Explained & { readonly type: string; readonly status: string })[];
    readonly initContainerStatuses?: readonly ContainerStatus[];
    readonly containerStatuses?: readonly ContainerStatus[];
  };
}

const account = '/var/run/secrets/kubernetes.io/serviceaccount';
const idLabel = 'rollcall/member';
const requestTimeoutMs = 15_000;

/** Calls the API server of the pod that this process runs in. */
export class KubernetesWorkloads implements Workloads {
  readonly #plan: Plan;
  readonly #host: string;
  readonly #port: string;

  /** @throws CliError 2 outside a pod. */
  constructor(plan: Plan, environment: Readonly<Record<string, string | undefined>>) {
    const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port = '443' } = environment;
    if (!host) throw new CliError(exitCodes.usage, 'this is not a pod', 'see docs/operating/helm.md');
    [this.#plan, this.#host, this.#port] = [plan, host, port];
  }

  async list(): Promise<ReadonlyMap<string, Workload>> {
    const { namespace, selector } = this.#plan;
    const items = async <T>(group: string, kind: string): Promise<readonly T[]> => {
      const path = `${group}/namespaces/${namespace}/${kind}?labelSelector=${encodeURIComponent(selector)}`;
      return ((await this.#call('GET', path)) as { readonly items: readonly T[] }).items;
    };
    return workloadsOf(await items('/apis/apps/v1', 'statefulsets'), await items('/api/v1', 'pods'));
  }

  async deletePod({ name, uid }: MemberPod): Promise<void> {
    await this.#call('DELETE', `/api/v1/namespaces/${this.#plan.namespace}/pods/${name}`, { preconditions: { uid } });
  }

  async #call(method: 'GET' | 'DELETE', path: string, body?: object): Promise<unknown> {
    // Kubernetes replaces the token while a pod runs.
    const [token, ca] = await Promise.all([readFile(`${account}/token`, 'utf8'), readFile(`${account}/ca.crt`)]);
    const text = body === undefined ? '' : JSON.stringify(body);
    const headers = {
      authorization: `Bearer ${token.trim()}`,
      'content-type': 'application/json',
      'content-length': Buffer.byteLength(text),
    };
    const signal = AbortSignal.timeout(requestTimeoutMs);
    const server = { host: this.#host, port: this.#port, ca, checkServerIdentity: checkServerName };
    const [status, value] = await new Promise<[number, unknown]>((resolve, reject) => {
      request({ ...server, method, path, headers, signal }, (response) => {
        json(response).then((parsed) => resolve([response.statusCode ?? 0, parsed]), reject);
      })
        .on('error', reject)
        .end(text);
    }).catch((error: Error) => {
      throw new ApiUnavailable(`the API server at ${this.#host} does not respond: ${error.message}`);
    });
    if (status < 300 || (method === 'DELETE' && [404, 409].includes(status))) return value;
    // Also for 403: a role binding that is as new as this pod may not be in force yet.
    throw new ApiUnavailable(`the API server responds with ${status}: ${(value as Explained).message}`);
  }
}

export function workloadsOf(sets: readonly SetObject[], pods: readonly PodObject[]): ReadonlyMap<string, Workload> {
  const found = new Map<string, Workload>();
  for (const { metadata, status } of sets) {
    const revision = status?.observedGeneration === metadata.generation ? status?.updateRevision : undefined;
    const volumes = metadata.annotations?.['rollcall/volumes'] ?? '';
    found.set(metadata.labels[idLabel] ?? '', { set: { name: metadata.name, revision, volumes } });
  }
  for (const pod of pods) {
    const id = pod.metadata.labels[idLabel] ?? '';
    found.set(id, { ...found.get(id), pod: podOf(pod) });
  }
  return found;
}

function podOf({ metadata, status }: PodObject): MemberPod {
  const { conditions = [], containerStatuses = [], initContainerStatuses = [] } = status ?? {};
  const member = containerStatuses.filter(({ name }) => name === 'member');
  const containers = [...new Set([...initContainerStatuses, ...member, ...containerStatuses])];
  // An init container counts as ready once it has succeeded.
  const { lastState, name = 'member', state } = containers.find(({ ready }) => ready !== true) ?? {};
  const unscheduled = conditions.find((each) => each.type === 'PodScheduled' && each.status === 'False');
  const { message = '', reason = '' } =
    unscheduled ?? state?.terminated ?? (state?.waiting && (lastState?.terminated ?? state.waiting)) ?? {};
  const cause = [reason, message.trim()].filter((part) => part !== '');
  const culprit = name === 'member' ? [] : [`container ${name}`];
  return {
    name: metadata.name,
    uid: metadata.uid,
    revision: metadata.labels['controller-revision-hash'] ?? '',
    isReady: conditions.some((each) => each.type === 'Ready' && each.status === 'True'),
    isMemberReady: member.some(({ ready }) => ready === true),
    isTerminating: metadata.deletionTimestamp !== undefined,
    isUnschedulable: unscheduled !== undefined,
    restarts: containers.reduce((sum, { restartCount }) => sum + restartCount, 0),
    trouble: [...culprit, ...cause].join(': '),
  };
}
