import { createHash } from 'node:crypto';
import { isIP } from 'node:net';
import { isLoopback } from '../../../base/net/loopback.ts';
import { forwardedAddress, plainAddress } from '../../../daemon/net/forwarded-address.ts';
import type { Network } from '../../../daemon/net/targets.ts';
import { agentHeaders, agentParameters, nodeNamePattern } from '../agent-protocol.ts';
import type { Members } from '../members.ts';
import { BadRequest } from '../parameters.ts';
import { checkStatus, serfHealth } from '../registrations/check-state.ts';
import type { ConsulFields, StoredNode } from '../registrations/consul-fields.ts';
import type { RegisteredInstances } from '../registrations/registered.ts';
import type { WriteContext } from '../registrations/registration-writer.ts';
import type { ConsulRequest } from '../request.ts';

/** A caller with its node. */
export interface AgentCaller extends WriteContext {
  readonly node: StoredNode;
  /** The address that it calls from. */
  readonly address: string;
  /** An agent or a trusted proxy has named the node. */
  readonly isDirect: boolean;
  /** The hash of its agent's secret; undefined without an agent. */
  readonly agentKey: string | undefined;
  /** See `agentParameters`. */
  readonly services?: readonly string[] | undefined;
  readonly replaces?: readonly string[] | undefined;
}

/** The caller's agent does not hold the lease of the node that it names. */
export class LeaseNotHeld extends Error {}

/** The `owner` in the record of a node. */
export function ownerOf({ agentKey, caller }: AgentCaller): string {
  return `${agentKey} ${caller.actor}`;
}

export function isHeldBy(record: ConsulFields | undefined, { agentKey }: AgentCaller): boolean {
  return agentKey !== undefined && record?.owner?.startsWith(`${agentKey} `) === true;
}

export function hasLiveAgent(record: ConsulFields | undefined): boolean {
  const lease = record?.owner === undefined ? undefined : record.checks.find(({ id }) => id === serfHealth.id);
  return lease !== undefined && checkStatus(lease) !== 'critical';
}

/** Finds the node of a request: the one that its agent names, else the one at the caller's address. */
export class CallerNodes {
  readonly #members: Pick<Members, 'own'>;
  readonly #registered: RegisteredInstances;
  readonly #trustedProxies: readonly Network[];

  constructor(members: Pick<Members, 'own'>, registered: RegisteredInstances, trustedProxies: readonly Network[]) {
    this.#members = members;
    this.#registered = registered;
    this.#trustedProxies = trustedProxies;
  }

  /** Anybody can send an agent's headers, so writes must also check `isHeldBy`. */
  of({ caller, namespace, parameters, request: { headers, socket }, signal }: ConsulRequest): AgentCaller {
    const header = (name: string): string => String(headers[name] ?? '');
    const peer = plainAddress(socket.remoteAddress ?? '');
    const forwarded = forwardedAddress(peer, header('x-forwarded-for'), this.#trustedProxies);
    const address = forwarded ?? peer;
    const context = { caller, namespace, signal, address };
    if (header(agentHeaders.node) === '') {
      const isLocal = address === peer && (isLoopback(peer) || peer === '');
      const member = isLocal ? this.#members.own() : undefined;
      const name = member?.Node ?? this.#nameAt(namespace, address);
      const node = { name, address: member?.Address ?? address };
      return { node, isDirect: forwarded !== undefined, agentKey: undefined, ...context };
    }
    const node = { name: header(agentHeaders.node), address: header(agentHeaders.address) };
    if (!nodeNamePattern.test(node.name) || isIP(node.address) === 0 || header(agentHeaders.key) === '') {
      throw new BadRequest('Invalid X-Rollcall-Node headers: only `rollcall agent` sends them');
    }
    const agentKey = createHash('sha256').update(header(agentHeaders.key)).digest('base64url');
    const [services, replaces] = [agentParameters.services, agentParameters.replaces].map((name) =>
      header(agentHeaders.scoped) !== '' && parameters.has(name)
        ? parameters.text(name).split(',').filter(Boolean)
        : undefined,
    );
    return { node, isDirect: true, agentKey, services, replaces, ...context };
  }

  /** A program that bypasses its machine's agent must still find the registrations that the agent has adopted. */
  #nameAt(namespace: string, address: string): string {
    const registered = this.#registered;
    const hasAgent = ({ name }: StoredNode): boolean =>
      hasLiveAgent(registered.recordEntry(namespace, name)?.recordFields);
    return registered.nodesAt(namespace, address).find(hasAgent)?.name ?? address;
  }
}
