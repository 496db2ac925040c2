import { randomBytes } from 'node:crypto';
import { ClientError } from '../../../src/client/client-error.ts';
import { RollcallClient } from '../../../src/client/client.ts';
import type { InstanceInput } from '../../../src/client/types.ts';
import type { MeasuredMember } from './measured-member.ts';

const largeBytes = 4_500;
const batchSize = 100;
let nextId = 0;

/** An instance with a new id, and with random metadata, which LevelDB cannot compress. */
export function newInstance(service: string, metadataBytes: number): InstanceInput {
  const endpoints = [{ name: 'main', protocol: 'grpc', address: '127.0.0.1', port: 1 + (nextId % 65_535) }];
  const metadata = { data: randomBytes(metadataBytes).toString('base64').slice(0, metadataBytes) };
  return { service, id: `i${nextId++}`, endpoints, metadata };
}

/** Registers instances of 1,000 services under one lease each batch, and returns the leases. */
async function register(client: RollcallClient, count: number, metadataBytes: number): Promise<number[]> {
  const leaseIds: number[] = [];
  for (let done = 0; done < count; done += batchSize) {
    const instances = Array.from({ length: batchSize }, () => newInstance(`s${nextId % 1_000}`, metadataBytes));
    leaseIds.push((await client.batchRegister({ instances, lifetime: { ttlMs: 3_600_000 } })).leaseId);
  }
  return leaseIds;
}

async function churn(member: MeasuredMember, name: string, rounds: number, round: () => Promise<void>): Promise<void> {
  for (let n = 1; n <= rounds; n++) {
    await round();
    await member.report(`${name}, round ${n}`);
  }
  await member.restart();
  await member.report(`${name}, after a kill`);
}

export function churnInstances(member: MeasuredMember, rounds: number): Promise<void> {
  return churn(member, 'instances', rounds, async () => {
    for (const leaseId of await register(member.client, 5_000, largeBytes))
      await member.client.revokeLease({ leaseId });
  });
}

export function churnKey(member: MeasuredMember, rounds: number): Promise<void> {
  return churn(member, 'key', rounds, async () => {
    for (let n = 0; n < 150; n++) await member.client.config.put('key', randomBytes(200_000));
  });
}

export function grow(member: MeasuredMember, rounds: number): Promise<void> {
  return churn(member, 'grow', rounds, async () => {
    await register(member.client, 50_000, 200);
  });
}

export async function fillBudget(member: MeasuredMember): Promise<void> {
  const { client } = member;
  const { memoryBudgetBytes } = await client.status();
  // Too short for the retry that a rejection suggests.
  const writer = new RollcallClient({ servers: `127.0.0.1:${member.plan.client}`, callTimeoutMs: 4_000 });
  const leaseIds: number[] = [];
  try {
    while (leaseIds.length * batchSize * largeBytes < memoryBudgetBytes) {
      leaseIds.push(...(await register(writer, batchSize, largeBytes)));
    }
    throw new Error('the member has accepted more data than its budget');
  } catch (error) {
    if (!(error instanceof ClientError) || !error.message.includes('memory budget')) throw error;
    process.stdout.write(`${error.message}\n`);
  } finally {
    writer.close();
  }
  await member.report(`full, ${leaseIds.length * batchSize} instances`);
  await Promise.all(leaseIds.map((leaseId) => client.renewLease({ leaseId })));
  for (const leaseId of leaseIds) await client.revokeLease({ leaseId });
  await register(client, 5_000, largeBytes);
  await member.report('full, recovered');
}
