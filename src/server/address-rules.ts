import { networkInterfaces } from 'node:os';
import { isLoopback } from '../base/net/loopback.ts';
import { notAnAddress, targetProblem, type TargetRules } from '../daemon/net/targets.ts';
import { reachableAddress } from '../frontends/grpc/call-context.ts';
import type { AddressRules } from '../registry/api/registry/address-guard.ts';

export function addressRules(targets: Omit<TargetRules, 'listening'>): AddressRules {
  return {
    checkProblem: (address, port) => {
      const problem = targetProblem(address === 'localhost' ? '127.0.0.1' : address, port, {
        ...targets,
        listening: [],
      });
      return problem === notAnAddress ? undefined : problem;
    },
    isOnOtherMachine: ({ authority, origin }) => {
      const peer = reachableAddress(origin, false);
      const dialled = peer && URL.parse(`http://${authority?.() ?? ''}`)?.hostname.replace(/^\[(.*)\]$/, '$1');
      // A caller that has dialled loopback comes through a published port of a container on its own machine.
      if (!dialled || isLoopback(dialled)) return false;
      return !Object.values(networkInterfaces()).some((own = []) => own.some(({ address }) => address === peer));
    },
  };
}
