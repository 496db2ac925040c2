// A policy may name what registers later, so a name that matches nothing is only worth a warning.
import { misspelt } from '../../base/text/nearest-name.ts';
import type { RollcallClient } from '../../client/client.ts';
import type { CliContext } from '../context.ts';
import { inNamespace } from '../instances/all-namespaces.ts';
import { unlessRejected } from '../unless-rejected.ts';

/** `; did you mean …?`, or '' if no known name is near. */
export function nearMatchText(name: string, known: readonly string[]): string {
  // Versions differ in a leading v or in zeros, and a sync appends its registry to an id.
  const bare = (text: string): string => text.replace(/^v(?=\d)|(?:\.0)+$|@.*/gi, '');
  const near = known.find((each) => bare(each) === bare(name)) ?? misspelt(name, known.filter(Boolean));
  return near === undefined ? '' : `; did you mean ${near}?`;
}

export async function nearServiceText(client: RollcallClient, namespace: string, service: string): Promise<string> {
  const all = (await unlessRejected(client.listServices({ namespace })))?.services ?? [];
  return nearMatchText(
    service,
    all.map((each) => each.service),
  );
}

/** Returns whether it has warned. */
export async function warnIfUnknown(
  client: RollcallClient,
  { namespace, output }: CliContext,
  service: string,
): Promise<boolean> {
  if (service === '*') return false;
  const services = (await unlessRejected(client.listServices({ namespace, prefix: service })))?.services;
  if (services === undefined || services.some((each) => each.service === service)) return false;
  const near = await nearServiceText(client, namespace, service);
  output.message(`warning: ${service} has no instance${inNamespace(namespace)}${near}`);
  return true;
}
