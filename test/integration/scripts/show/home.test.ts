import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { defaultHome, homeAt, rotateLogs } from '../../../../scripts/demo/home.ts';
import { loadConfig } from '../../../../src/server/config/config.ts';
import { Scratch } from '../../../kit/fixtures/scratch.ts';

let directory: string;

beforeEach(() => {
  directory = new Scratch().path;
});

describe('defaultHome', () => {
  it('uses the shipped configurations and the documented ports', () => {
    const { plans } = defaultHome();
    expect(plans.map(({ id, client, peer, http, web }) => [id, client, peer, http, web])).toEqual([
      ['a', 7410, 7411, 7412, 7413],
      ['b', 7420, 7421, 7422, 7423],
      ['c', 7430, 7431, 7432, 7433],
    ]);
  });
});

describe('homeAt', () => {
  it('copies the shipped configurations, which a member accepts, with other ports and directories', async () => {
    const { plans, workingDirectory } = await homeAt(directory);
    expect(new Set(plans.flatMap(({ client, peer, http, web }) => [client, peer, http, web])).size).toBe(12);
    for (const { id, client, configuration } of plans) {
      const config = await loadConfig(configuration ?? '', workingDirectory);
      expect(config.memberId).toBe(id);
      expect(config.dataDirectory).toBe(join(directory, id));
      expect(config.clientAddress).toBe(`127.0.0.1:${client}`);
      expect(config.initialMembers.map((member) => member.peerAddress)).toEqual(
        plans.map(({ peer }) => `127.0.0.1:${peer}`),
      );
    }
  });

  it('chooses the ports once and regenerates everything else', async () => {
    const first = await homeAt(directory);
    const file = join(directory, 'a.yaml');
    const text = readFileSync(file, 'utf8');
    writeFileSync(file, `${text}\nkeyOfAnEarlierVersion: 1\n`);
    expect(await homeAt(directory)).toEqual(first);
    expect(readFileSync(file, 'utf8')).toBe(text);
  });

  it('accepts existing copies without listen.web', async () => {
    await homeAt(directory);
    for (const id of ['a', 'b', 'c']) {
      const file = join(directory, `${id}.yaml`);
      writeFileSync(file, readFileSync(file, 'utf8').replace(/^ {2}web: .*\n/m, ''));
    }
    const { plans, workingDirectory } = await homeAt(directory);
    expect(plans.map(({ web }) => web)).toEqual([undefined, undefined, undefined]);
    expect((await loadConfig('a.yaml', workingDirectory)).listen.web).toBe('');
  });

  it('rejects a configuration that does not listen on loopback', async () => {
    const { plans } = await homeAt(directory);
    const [{ client, configuration = '' } = { client: 0 }] = plans;
    const text = readFileSync(configuration, 'utf8');
    writeFileSync(configuration, text.replace(`  client: 127.0.0.1:${client}\n  # R`, '  client: 0.0.0.0:1\n  # R'));
    await expect(homeAt(directory)).rejects.toThrow(`${configuration}: listen.client is 0.0.0.0:1`);
  });
});

describe('rotateLogs', () => {
  it('keeps one previous log per member', async () => {
    const home = await homeAt(directory);
    mkdirSync(home.logDirectory);
    for (const run of ['first', 'second']) {
      writeFileSync(join(home.logDirectory, 'a.log'), run);
      rotateLogs(home);
    }
    expect(readdirSync(home.logDirectory)).toEqual(['a.previous.log']);
    expect(readFileSync(join(home.logDirectory, 'a.previous.log'), 'utf8')).toBe('second');
    expect(existsSync(join(home.logDirectory, 'a.log'))).toBe(false);
  });
});
