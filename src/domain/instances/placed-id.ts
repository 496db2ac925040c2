/** `web-1@PLACE`. Ids of other registries may have any character, and those of Rollcall are printable. */
export function placedId(id: string, place: string): string {
  const printable = Buffer.from(id)
    .toString('latin1')
    .replace(/[^!#$&-.0-?A-~]/g, (byte) => `%${byte.charCodeAt(0).toString(16).padStart(2, '0')}`);
  return `${printable}@${place}`;
}

/** The service whose instances represent Consul nodes. */
export const nodeService = 'consul-nodes';
