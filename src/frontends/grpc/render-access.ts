import type { AccessApi, WhoAmIAnswer } from '../../registry/api/types.ts';
import { WireWriter } from '../../base/encoding/wire-writer.ts';
import { enforcements, type ListedToken, verbs } from '../../core/state-machine/tables/access-table.ts';

// Answers of rollcall.v1.Access as bytes. The enums begin with their unspecified value, the lists without.
const writer = new WireWriter();
const ruleFields = { service: 2, key: 3, lock: 4 } as const;

export function renderWhoAmI({ actor, expiresMs, enforcement, allowed, problem, clusterId }: WhoAmIAnswer): Uint8Array {
  writer.reset();
  writer
    .string(1, actor)
    .uint(2, expiresMs)
    .uint(3, enforcements.indexOf(enforcement) + 1);
  return writer.bool(4, allowed).string(5, problem).string(6, clusterId).finish();
}

export function renderRoles({ roles, enforcement }: Awaited<ReturnType<AccessApi['listRoles']>>): Uint8Array {
  writer.reset();
  for (const { name, rules, identities } of roles) {
    writer.beginMessage(1).string(1, name);
    for (const rule of rules) {
      writer.beginMessage(2);
      for (const verb of rule.verbs) writer.uint(1, verbs.indexOf(verb) + 1);
      writer.string(ruleFields[rule.kind], rule.name).endMessage();
    }
    for (const identity of identities) writer.stringPresent(3, identity);
    writer.endMessage();
  }
  return writer.uint(2, enforcements.indexOf(enforcement) + 1).finish();
}

export function renderTokens(tokens: readonly ListedToken[]): Uint8Array {
  writer.reset();
  for (const { name, expiresMs, createdMs, createdBy, id } of tokens) {
    writer.beginMessage(1).string(1, name).uint(2, expiresMs).uint(3, createdMs);
    writer.string(4, createdBy).string(5, id).endMessage();
  }
  return writer.finish();
}

/** The answers to changes have one field: whether something has changed, or was there. */
export function renderOutcome(isSo: boolean): Uint8Array {
  writer.reset();
  return writer.bool(1, isSo).finish();
}

export function renderExpiry(expiresMs: number): Uint8Array {
  writer.reset();
  return writer.uint(1, expiresMs).finish();
}
