import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { type Document, parseDocument } from 'yaml';
import { type MemberPlan, planMembers } from '../../test/kit/cluster/member-plan.ts';

/** The demo's persistent files and the members that it starts. */
export interface Home {
  readonly directory: string;
  readonly logDirectory: string;
  /** Where the members run. */
  readonly workingDirectory: string;
  /** See run-record.ts. */
  readonly recordFile: string;
  readonly plans: readonly MemberPlan[];
}

const root = join(import.meta.dirname, '../..');
const shippedConfigurations = join(root, 'cluster-configs/three-members');
export const memberIds = ['a', 'b', 'c'] as const;

/** `.rollcall/` of the repository, with the ports of the configurations that are shipped. */
export function defaultHome(): Home {
  const plans = memberIds.map((id) => readPlan(join(shippedConfigurations, `${id}.yaml`)));
  return homeIn(join(root, '.rollcall'), plans);
}

/**
 * Sets up a user-supplied directory. The shipped configurations are copied on every run, but keep the free ports chosen
 * in the first run, because the data contains the members' addresses.
 */
export async function homeAt(directory: string): Promise<Home> {
  const absolute = resolve(directory);
  const copies = memberIds.map((id) => join(absolute, `${id}.yaml`));
  const plans = copies.every((file) => existsSync(file))
    ? copies.map(readPlan)
    : await planMembers(copies.length, true);
  return homeIn(absolute, plans);
}

/** Keeps each log of the run before as `<id>.previous.log`, so that the logs of this one begin empty. */
export function rotateLogs(home: Home): void {
  for (const { id } of home.plans) {
    const file = join(home.logDirectory, `${id}.log`);
    if (!existsSync(file)) continue;
    const previous = join(home.logDirectory, `${id}.previous.log`);
    rmSync(previous, { force: true });
    renameSync(file, previous);
  }
}

function homeIn(directory: string, plans: readonly MemberPlan[]): Home {
  mkdirSync(directory, { recursive: true });
  for (const plan of plans) writeFileSync(join(directory, `${plan.id}.yaml`), configurationOf(plan, plans, directory));
  return {
    directory,
    logDirectory: join(directory, 'logs'),
    workingDirectory: directory,
    recordFile: join(directory, 'show.json'),
    plans: memberIds.map((id) => readPlan(join(directory, `${id}.yaml`))),
  };
}

function readPlan(file: string): MemberPlan {
  const configuration = readConfiguration(file);
  const id: unknown = configuration.get('memberId');
  if (typeof id !== 'string') throw new Error(`${file}: no memberId`);
  const port = (use: string): number => portOf(configuration.getIn(['listen', use]), `${file}: listen.${use}`);
  const ports = { client: port('client'), peer: port('peer'), http: port('http') };
  // Configurations copied by the first release have no web port.
  return { id, ...ports, ...(configuration.hasIn(['listen', 'web']) ? { web: port('web') } : {}), configuration: file };
}

function portOf(address: unknown, what: string): number {
  const port = typeof address === 'string' ? Number(/^127\.0\.0\.1:(\d+)$/.exec(address)?.[1]) : Number.NaN;
  if (!Number.isInteger(port)) throw new Error(`${what} is ${String(address)}, expected 127.0.0.1:<port>`);
  return port;
}

/** The text of the configuration that is shipped, with other addresses and another directory. */
function configurationOf(own: MemberPlan, plans: readonly MemberPlan[], directory: string): string {
  const configuration = readConfiguration(join(shippedConfigurations, `${own.id}.yaml`));
  configuration.set('dataDirectory', join(directory, own.id));
  configuration.set(
    'initialMembers',
    plans.map(({ id, client, peer }) => ({ id, peer: `127.0.0.1:${peer}`, client: `127.0.0.1:${client}` })),
  );
  for (const use of ['client', 'peer', 'http', 'web'] as const) {
    if (own[use] === undefined) configuration.deleteIn(['listen', use]);
    else configuration.setIn(['listen', use], `127.0.0.1:${own[use]}`);
  }
  return String(configuration);
}

function readConfiguration(file: string): Document {
  const document = parseDocument(readFileSync(file, 'utf8'));
  const [error] = document.errors;
  if (error !== undefined) throw new Error(`${file}: ${error.message}`);
  return document;
}
