import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Fields } from '../../frontends/consul/body.ts';
import { isScript } from '../checks/check-plan.ts';
import { statusOf, truncated } from '../checks/check-result.ts';
import { type AgentLog, messageOf } from '../log.ts';
import {
  type Body,
  type LocalCheck,
  type Maintenance,
  parseCheck,
  parseService,
  serviceWithId,
  type Source,
} from '../node/definitions.ts';
import type { SavedState } from '../node/local-state.ts';
import { type ConsulConfig, tokenNames, type Tokens } from './consul-config.ts';

/**
 * Reads what programs have registered with Consul's agent from its `data_dir`, since most register only when they
 * start. Changes nothing there. Skips and logs what it cannot use.
 */
export async function readConsulData(
  directory: string,
  files: Pick<ConsulConfig, 'defaultToken' | 'services'>,
  log: AgentLog,
): Promise<SavedState> {
  const sourceOf = (file: Fields): Source => ({ token: file.text('Token') || files.defaultToken, isFromFile: false });
  const objectIn = (file: Fields, name: string): Body => Object.fromEntries(file.entries(name));
  const services = await readEach(join(directory, 'services'), log, (file) => {
    const { Connect: _, Proxy: __, ...service } = objectIn(file, 'Service');
    return parseService({ Name: service['Service'], ...service }, sourceOf(file)).services;
  });
  const updates = await readEach(join(directory, 'checks/state'), log, (file) => {
    const result = truncated({ status: statusOf(file.text('Status')), output: file.text('Output') });
    return [[file.text('CheckID'), { expiresMs: file.whole('Expires') * 1_000, ...result }] as const];
  });
  const updateById = new Map(updates);
  const maintenance: Maintenance[] = [];
  const checks = await readEach(join(directory, 'checks'), log, (file): readonly LocalCheck[] => {
    const check = new Fields(objectIn(file, 'Check'), 'Check');
    const [CheckID, ServiceID, Notes] = [check.text('CheckID'), check.text('ServiceID'), check.text('Notes')];
    const service = serviceWithId(ServiceID, [...services, ...files.services]);
    if (/^_(?:node|service)_maintenance/.test(CheckID)) {
      maintenance.push({ service, id: ServiceID, isEnabled: true, reason: Notes, token: sourceOf(file).token });
      return [];
    }
    const type = objectIn(file, 'ChkType');
    const fields = new Fields(type, 'ChkType');
    const duration = (name: string): string => (fields.has(name) ? `${(fields.durationMs(name) ?? 0) / 1_000}s` : '');
    // The service must not pass without its check, so a TTL check that nobody updates takes the place of a script.
    if (isScript(fields)) log.warn(`check ${JSON.stringify(CheckID)} stays critical: define its script in a file`);
    const how = isScript(fields)
      ? { TTL: '1s' }
      : { ...type, Interval: duration('Interval'), Timeout: duration('Timeout') };
    const body = { ...how, CheckID, ServiceID, Notes, Name: check.text('Name'), Status: '' };
    return [{ update: updateById.get(CheckID), ...parseCheck(body, sourceOf(file)), service }];
  });
  log.info(`imported from ${directory}: services: ${services.length}, checks: ${checks.length}`);
  return { services, checks, maintenance };
}

/** Reads the tokens that `consul acl set-agent-token` has set. */
export async function readConsulTokens(directory: string, log: AgentLog): Promise<Tokens> {
  const path = join(directory, 'acl-tokens.json');
  try {
    const file = new Fields(JSON.parse(await readFile(path, 'utf8')), '');
    return Object.fromEntries(tokenNames.filter((name) => file.has(name)).map((name) => [name, file.text(name)]));
  } catch (error) {
    skip(path, error, log);
    return {};
  }
}

function skip(path: string, error: unknown, log: AgentLog): readonly never[] {
  const reason = error instanceof SyntaxError ? 'invalid JSON' : messageOf(error);
  if ((error as NodeJS.ErrnoException).code !== 'ENOENT') log.warn(`${path} is not imported: ${reason}`);
  return [];
}

async function readEach<T>(folder: string, log: AgentLog, read: (file: Fields) => readonly T[]): Promise<readonly T[]> {
  const names = await readdir(folder).catch((error: unknown) => skip(folder, error, log));
  const found: T[] = [];
  // Consul names each file by the hash of its id.
  for (const path of names.filter((name) => /^[0-9a-f]+$/.test(name)).map((name) => join(folder, name))) {
    try {
      found.push(...read(new Fields(JSON.parse(await readFile(path, 'utf8')), '')));
    } catch (error) {
      skip(path, error, log);
    }
  }
  return found;
}
