import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import type { MemberPlan } from '../../kit/cluster/member-plan.ts';
import type { Release } from './releases.ts';

export function hasConsul({ folder }: Release): boolean {
  return ['src/consul', 'src/frontends/consul'].some((path) => existsSync(join(folder, path)));
}

/** Sends a request such as `GET kv/a` to a member, and parses the response. */
export async function callMember<T = unknown>(
  member: MemberPlan | undefined,
  line: string,
  body?: unknown,
): Promise<T> {
  const [method = '', path] = line.split(' ');
  // A kept connection would not survive the member's restart.
  const request = { method, body: JSON.stringify(body) ?? null, headers: { connection: 'close' } };
  const response = await fetch(`http://127.0.0.1:${member?.web}/v1/${path}`, request);
  const text = await response.text();
  if (response.status !== 200) throw new Error(`${line}: ${response.status} ${text}`);
  return JSON.parse(text || 'null') as T;
}

export interface ConsulData {
  /** Checks the data on every member. */
  expectKept(): Promise<void>;
  handOverLock(): Promise<void>;
}

/** Stores a registration, a key and a held lock through Consul's API. */
export async function storeConsulData(members: readonly MemberPlan[]): Promise<ConsulData> {
  const put = <T>(path: string, body?: unknown): Promise<T> => callMember<T>(members[0], `PUT ${path}`, body);
  const openSession = async (): Promise<string> => (await put<{ ID: string }>('session/create', { TTL: '1h' })).ID;
  const service = { ID: 'shop-1', Address: '127.0.0.1', Port: 8090, Tags: ['blue'], Meta: { team: 'sales' } };
  await put('agent/service/register', { Name: 'shop', Check: { TTL: '1h', Status: 'passing' }, ...service });
  await put('kv/shop/limit?flags=42', 7);
  const [holder, rival] = [await openSession(), await openSession()];
  expect(await put(`kv/shop/leader?acquire=${holder}`, 1)).toBe(true);
  const keys = await callMember<object[]>(members[0], 'GET kv/shop/?recurse&consistent');
  expect(keys).toMatchObject([
    { Key: 'shop/leader', Session: holder, LockIndex: 1 },
    { Key: 'shop/limit', Flags: 42, Value: btoa('7') },
  ]);
  return {
    expectKept: async () => {
      for (const member of members) {
        expect(await callMember(member, 'GET kv/shop/?recurse&consistent')).toMatchObject(keys);
        expect(await callMember(member, 'GET health/service/shop?passing')).toMatchObject([{ Service: service }]);
      }
      await put('agent/check/pass/service:shop-1');
      expect(await put(`session/renew/${holder}`)).toMatchObject([{ ID: holder }]);
      expect(await put(`kv/shop/leader?acquire=${rival}`, 2)).toBe(false);
    },
    handOverLock: async () => {
      expect(await put(`kv/shop/leader?release=${holder}`, 1)).toBe(true);
      expect(await put(`kv/shop/leader?acquire=${rival}`, 2)).toBe(true);
    },
  };
}
