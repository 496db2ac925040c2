import { closeSync, openSync, readFileSync, writeSync } from 'node:fs';
import type { Clock } from '../../../src/base/clock.ts';
import { packageVersion } from '../../../src/cli/package-version.ts';
import { JoinRequester } from '../../../src/cli/serve/join-requester.ts';
import { openLog } from '../../../src/daemon/telemetry/logger.ts';
import { memberConfigOf } from '../../../src/server/config/config.ts';
import { MemberRun } from '../../../src/server/member-run.ts';
import type { MemberStart, RunningMember } from './cluster.ts';

/** Runs the member of `rollcall serve` in this process, from the sources. */
export function runLocally(start: MemberStart, clock: Clock): RunningMember {
  const { configurationFile, environment, flags, id, logFile, nodeFlags, workingDirectory } = start;
  if (flags.length + nodeFlags.length > 0) throw new Error('only a process takes flags: set `processes: true`');
  const text = readFileSync(configurationFile, 'utf8');
  const given = memberConfigOf(text, configurationFile, workingDirectory, environment);
  // Another thread would not share the clock, and the memory of this process is not the member's.
  const config = { ...given, consensusThread: false, limits: { ...given.limits, memoryBytes: 'off' as const } };
  let descriptor: number | undefined = openSync(logFile, 'a');
  const destination = {
    droppedLines: 0,
    write: (line: string) => {
      if (descriptor !== undefined) writeSync(descriptor, line);
    },
    close: () => Promise.resolve(),
  };
  const log = openLog({ level: config.log.level, format: 'json', memberId: id, clock, destination });
  // As in `serve`, an empty member joins a cluster that was restored on another one.
  const servers = config.initialMembers.filter((other) => other.id !== id).map(({ clientAddress }) => clientAddress);
  const { tls } = config;
  const client = { clock, tls: tls && { ca: tls.memberCa, certificate: tls.certificate, key: tls.key } };
  let requester: JoinRequester | undefined;
  const request = (peerAddress: string) =>
    (requester ??= new JoinRequester({ servers, learner: false, onTrouble: () => undefined, client })).request(
      peerAddress,
    );
  const autoJoin = { learner: false, request, clusters: 'restored' } as const;
  const member = new MemberRun(config, { version: packageVersion(), autoJoin }, log, clock);
  const exited = member.run().then((code) => {
    requester?.close();
    if (descriptor !== undefined) closeSync(descriptor);
    descriptor = undefined;
    return { code, signal: null };
  });
  return {
    exited,
    signal(signal) {
      if (signal !== 'SIGTERM') throw new Error(`only a process takes ${signal}: set \`processes: true\``);
      member.onSignal(signal);
    },
    async stop() {
      member.onSignal('SIGTERM');
      await exited;
    },
  };
}
