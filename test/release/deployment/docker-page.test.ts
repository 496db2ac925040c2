// Follows docker.md on two real engines. The tests share them and the image, so they run in this order.
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { eventually } from '../../kit/fixtures/waiting.ts';
import { root } from '../../kit/project/project.ts';
import { blockStarting, commandsOf } from '../../kit/support/docs/page-blocks.ts';
import { isInstalled } from '../../kit/support/docs/terminal.ts';
import { addBaseImages, addClone, block, postDuring, type Responses } from './compose-shop.ts';
import { startEngine } from './docker-engine.ts';
import { quoted, Sandbox } from './sandbox.ts';

type OnHost = (script: string) => string;

const isPossible =
  ['dockerd', 'docker', 'docker-compose', 'iptables', 'wget'].every(isInstalled) && Sandbox.isPossible();
const timeoutMs = 600_000;
const served = (version: string): string => `200 web ${version}: 7 in stock`;
/** The arguments for a container of another service, which has the same port as `web`. */
const till =
  '--network shop_default --label rollcall.service=till --expose 8080 -e PORT=8080 -v $PWD/shop:/shop ' +
  'node:26-alpine node /shop/stock.mjs';

let sandbox: Sandbox;
let seven: OnHost;

async function addHost(name: string, address: string): Promise<OnHost> {
  const docker = await startEngine(sandbox, name, address);
  return (script) => `${docker}exec nsenter --net=/run/netns/${name} sh -ec ${quoted(`cd clone\n${script}`)}`;
}

function expectSoon(script: string, check: (output: string) => void): Promise<void> {
  return eventually(async () => check(await sandbox.outputOf(script)));
}

describe.skipIf(!isPossible)('docker.md', { timeout: timeoutMs }, () => {
  beforeAll(async () => {
    sandbox = await Sandbox.open();
    await addClone(sandbox);
    seven = await addHost('seven', '10.0.0.7');
    await addBaseImages(sandbox, seven);
  }, timeoutMs);
  afterAll(() => sandbox.close(), timeoutMs);

  /** The reader's terminal, once it has the folder, the function and the variable of the earlier blocks. */
  const terminal = (script: string, version = '1.0.0'): string =>
    seven(`${commandsOf(block('cd examples')).slice(0, -1).join('\n')}
      ${/^remove_web.*?^}/ms.exec(block('remove_web'))?.[0]}
      export WEB_VERSION=${version}\n${script}`);
  const expectCallable = (count: number): Promise<void> =>
    expectSoon(terminal('rollcall resolve web; rollcall resolve stock'), (output) =>
      expect(output.match(/:808[01]$/gm)).toHaveLength(count + 1),
    );

  it('leads from a clone to the first call in three commands', async () => {
    expect(commandsOf(block('docker build'))).toHaveLength(3);
    expect(await sandbox.slowOutputOf(seven(block('docker build')))).toMatch(/^web 1\.0\.0: 7 in stock\n$/m);
    await expectSoon(seven(block('cd examples')), (status) =>
      expect(status).toMatch(/from docker-seven: 3 instances of 2 services, current.*\n +stock, web\n$/),
    );
    expect(await sandbox.outputOf(seven('curl --fail --silent --location http://127.0.0.1:7403/'))).toContain('<html');
    const ofOtherSite = "curl --silent --header 'Origin: https://other.test' http://127.0.0.1:7404/web/";
    expect(await sandbox.outputOf(seven(ofOtherSite))).toContain('"status":403');
  });

  it('says why it leaves out a container, and why it cannot open the socket', async () => {
    await sandbox.outputOf(terminal('docker compose run --detach --name once web'));
    await expectSoon(terminal('rollcall sync status'), (status) =>
      expect(status).toContain('left out web/once: it is from `docker compose run`'),
    );
    await sandbox.outputOf(terminal('docker rm --force once'));
    const unprivileged = sandbox.start(terminal('docker compose run --rm --no-deps -T --user 1000 sync'));
    expect(await unprivileged.outputAtEnd(1)).toContain("run the sync as root or in the socket's group");
  });

  it('deploys without losing a call', async () => {
    const similar = '--name shop-webhooks-1 --label rollcall.version=1.0.0 --network none';
    await sandbox.outputOf(seven(`docker run --detach ${similar} node:26-alpine node -e 'setInterval(Date, 1e6)'`));
    const responses = await postDuring(sandbox, seven, () => sandbox.slowOutputOf(terminal(block('remove_web'))));
    console.log('deployment', responses);
    expect(Object.keys(responses.counts)).toEqual([served('1.0.0'), served('1.1.0')]);
    expect(await sandbox.outputOf(terminal('docker compose ps --all --quiet web'))).toMatch(/^(?:\w+\n){2}$/);
    await sandbox.outputOf(seven('docker kill shop-webhooks-1'));
  });

  it('rolls out without losing a call', async () => {
    const second = sandbox.start(seven(block('while sleep')));
    cleanUp(() => second.end());
    const rollOut = () => sandbox.slowOutputOf(terminal(block('rollcall rollout'), '1.1.0'));
    const responses = await postDuring(sandbox, seven, rollOut);
    console.log('rollout', responses);
    expect(Object.keys(responses.counts)).toEqual([served('1.1.0'), served('1.2.0')]);
    expect(second.output).toContain('web 1.2.0: 7 in stock');
  });

  /** No call may reach another service. How many fail varies, so this only prints it, for PERFORMANCE.md. */
  function report(what: string, responses: Responses): void {
    console.log(what, responses);
    expect(Object.keys(responses.counts).filter((each) => each.startsWith('200'))).toEqual([served('1.2.0')]);
  }

  it.each([
    ['stop', 'start'],
    ['kill', 'start'],
    ['pause', 'unpause'],
  ])('withdraws a container after `docker %s`, five times', async (command, undo) => {
    const [id = ''] = (await sandbox.outputOf(terminal('docker compose ps --quiet web'))).split('\n');
    const responses = await postDuring(sandbox, seven, async () => {
      for (let round = 0; round < 5; round++) {
        // On a busy machine, the engine sometimes fails to freeze a container.
        const act = () => sandbox.outputOf(seven(`docker ${command} ${id}`));
        await (command === 'pause' ? eventually(act) : act());
        await expectCallable(1);
        await sandbox.outputOf(seven(`docker ${undo} ${id}`));
        await expectCallable(2);
      }
    });
    report(command, responses);
  });

  it.each([
    ['runs', '', 503],
    ['was killed', 'shop-sync-1', 502],
  ])('gives no call of web to the next holder of its address, while the sync %s', async (state, sync, status) => {
    const ids = (await sandbox.outputOf(terminal('docker compose ps --quiet web'))).trim().replaceAll('\n', ' ');
    const format = '{{range .NetworkSettings.Networks}}{{.IPAddress}} {{end}}';
    const addresses = await sandbox.outputOf(seven(`docker inspect --format '${format}' ${ids}`));
    // Docker takes the lowest free address, and the earlier deployments have left at most four gaps.
    const create = `for i in $(seq 5); do docker create ${till}; done`;
    const tills = (await sandbox.outputOf(terminal(create))).replaceAll('\n', ' ');
    const responses = await postDuring(sandbox, seven, async () => {
      await sandbox.outputOf(terminal(`docker kill ${sync} ${ids}; docker start ${tills}`));
      const callEach = `for each in ${addresses.replaceAll('\n', '')}; do curl --silent -m 1 $each:8080 || :; done`;
      await expectSoon(seven(callEach), (output) => expect(output).not.toBe(''));
      expect(await sandbox.outputOf(seven('curl --silent http://127.0.0.1:7404/web/'))).toContain(`"status":${status}`);
    });
    report(`reused address, the sync ${state}`, responses);
    await sandbox.outputOf(seven(`docker rm --force ${tills}; docker start ${sync} ${ids}`));
    await expectCallable(2);
  });

  it('names services that share a port, and leaves them to the gateway while the sync is stopped', async () => {
    await sandbox.outputOf(terminal(`docker run --detach --name till ${till}`));
    await expectSoon(terminal('rollcall sync status'), (text) =>
      expect(text).toContain('note: till, web can get the same port of the network shop_default'),
    );
    const expectWithdrawn = (count: number): Promise<void> =>
      expectSoon(terminal('rollcall resolve web'), (text) =>
        expect(text.match(/\.unconfirmed\.invalid:8080$/gm) ?? []).toHaveLength(count),
      );
    const responses = await postDuring(sandbox, seven, async () => {
      await sandbox.outputOf(terminal('docker compose stop sync'));
      await expectWithdrawn(2);
      await sandbox.outputOf(terminal('docker compose start sync'));
      await expectWithdrawn(0);
    });
    console.log('stop and start of the sync, with a shared port', responses);
    expect(Object.keys(responses.counts)).toEqual([served('1.2.0')]);
    await sandbox.outputOf(seven('docker rm --force till'));
  });

  it.each(['sync', 'rollcall'])('loses no call at `docker compose restart %s`', async (service) => {
    const responses = await postDuring(sandbox, seven, async () => {
      await sandbox.slowOutputOf(terminal(`docker compose restart ${service}`, '1.2.0'));
      await expectSoon(terminal('rollcall sync status'), (status) => expect(status).toMatch(/3 instances.*current/));
      await expectCallable(2);
    });
    console.log(`restart ${service}`, responses);
    expect(Object.keys(responses.counts)).toEqual([served('1.2.0')]);
  });

  it('gives no call to another service while all containers are recreated', async () => {
    const responses = await postDuring(sandbox, seven, async () => {
      await sandbox.slowOutputOf(terminal('docker compose up --detach --wait --force-recreate', '1.2.0'));
      await eventually(() => sandbox.outputOf(seven('curl --fail --silent http://127.0.0.1:7404/web/')));
      await expectCallable(2);
    });
    report('up --force-recreate', responses);
  });

  it('calls a container in a second network, also while the engine hangs', async () => {
    // Docker's DNS prefers the first network by name, and finds no name that ends in a network with capitals.
    const labels = '--label rollcall.service=both --label rollcall.port=8080 --label rollcall.network=ShopNet';
    await sandbox.outputOf(
      terminal(`for each in A ShopNet; do
          docker network create $each; docker network connect $each shop-gateway-1; docker network connect $each shop-sync-1
        done
        docker create --name both --network A ${labels} -e PORT=8080 -v $PWD/shop:/shop node:26-alpine node /shop/stock.mjs
        docker network connect ShopNet both; docker start both`),
    );
    const call = "curl --fail --silent -m 9 -H 'Connection: upgrade' -H 'Upgrade: new' http://127.0.0.1:7404/both/";
    await eventually(() => sandbox.outputOf(seven(call)));
    await sandbox.outputOf('kill -STOP $(cat /run/seven.pid)');
    // An upgrade always needs a new connection.
    const resume = () => sandbox.outputOf('kill -CONT $(cat /run/seven.pid)');
    expect(await sandbox.outputOf(seven(call)).finally(resume)).toContain('7');
    await sandbox.outputOf(
      seven(`docker rm --force both
      for each in A ShopNet; do docker network disconnect $each shop-gateway-1; docker network disconnect $each shop-sync-1; done`),
    );
  });

  it.each([false, true])('serves again after a restart of the engine; live-restore: %s', async (isLive) => {
    const startOf = () => sandbox.outputOf(terminal('docker inspect --format {{.State.StartedAt}} shop-sync-1'));
    const before = await startOf();
    await sandbox.outputOf(`echo '{"live-restore": ${isLive}}' > /run/seven.json; kill -HUP $(cat /run/seven.pid)`);
    await expectSoon(seven('docker info --format {{.LiveRestoreEnabled}}'), (is) => expect(is).toBe(`${isLive}\n`));
    const responses = await postDuring(sandbox, seven, async () => {
      await sandbox.outputOf('kill $(cat /run/seven.pid)');
      await eventually(async () => expect(await startOf()).not.toBe(before));
      await expectSoon(terminal('rollcall sync status'), (status) => expect(status).toMatch(/3 instances.*current/));
      await expectCallable(2);
      await eventually(() => sandbox.outputOf(seven('curl --fail --silent http://127.0.0.1:7404/web/')));
    });
    report(`restart, live-restore: ${isLive}`, responses);
  });

  it('stops calling a host that is cut off, and keeps the instances of the other', async () => {
    await sandbox.outputOf(terminal(block('docker compose down')));
    const eight = await addHost('eight', '10.0.0.8');
    await sandbox.slowOutputOf(`(${seven('docker save rollcall node:26-alpine')}) | (${eight('docker load')})`);

    const cluster = 'docs/operating/cluster.md';
    const command = `${process.execPath} ${join(root, 'dist/cli/launcher.cjs')}`;
    const computer = `rollcall() { ${command} "$@"; }\n`;
    await sandbox.outputOf(computer + blockStarting(cluster, 'rollcall init'));
    for (const [index, id] of ['a', 'b', 'c'].entries()) {
      const onMember = await sandbox.addHost(`member-${id}`, `10.0.0.${index + 1}`);
      sandbox.start(onMember(`cd rollcall-cluster/${id}; exec ${command} serve --config member.yaml`));
    }
    const [logIn = '', status = ''] = commandsOf(blockStarting(cluster, 'set -a; '));
    const operator = `${computer}${logIn}\n`;
    await eventually(() => sandbox.outputOf(operator + status));
    await sandbox.outputOf(`${operator}${block('rollcall role')}cp -r credentials clone/examples/compose/`);

    // The version shows which host has served a call.
    for (const [onHost, n] of [[seven, 7] as const, [eight, 8] as const]) {
      const start = block('export MEMBERS').replace('10.0.0.7', `10.0.0.${n}`);
      expect(await sandbox.slowOutputOf(onHost(`cd examples/compose; export WEB_VERSION=${n}\n${start}`))).toContain(
        '7 in stock',
      );
    }
    const expectHosts = (hosts: readonly number[]): Promise<void> =>
      expectSoon(`${operator}rollcall resolve web; rollcall resolve stock`, (output) =>
        expect(output.match(/^[\d.]+(?=:)/gm)?.sort()).toEqual(
          hosts.flatMap((n) => Array<string>(3).fill(`10.0.0.${n}`)),
        ),
      );
    const fiftyCalls = seven(
      'for i in $(seq 50); do curl --silent --data order http://127.0.0.1:7404/web/; done | sort -u',
    );
    const [ofSeven, ofEight] = ['web 7: 7 in stock\n', 'web 8: 7 in stock\n'];
    await expectHosts([7, 8]);
    await expectSoon(fiftyCalls, (output) => expect(output).toBe(ofSeven + ofEight));

    await sandbox.outputOf(seven('docker kill shop-sync-1; docker start shop-sync-1'));
    const responses = await postDuring(sandbox, seven, async () => {
      await sandbox.outputOf('ip link set dev eight down');
      await expectHosts([7]);
    });
    console.log('a host is cut off', responses);
    expect(await sandbox.outputOf(fiftyCalls)).toBe(ofSeven);
    // The restart of its sync has not touched the instances of the other host.
    const history = await sandbox.outputOf(`${operator}rollcall history web`);
    expect(history.match(/^.*\b(?:expired|deregistered)\b.*$/gm)).toEqual(
      Array<unknown>(2).fill(expect.stringContaining('@docker-10-0-0-8')),
    );

    await sandbox.outputOf('ip link set dev eight up');
    await expectHosts([7, 8]);
    await expectSoon(fiftyCalls, (output) => expect(output).toBe(ofSeven + ofEight));

    // The engine restarts its containers all at once, and each must find a port in its range.
    const startOf = () => sandbox.outputOf(eight('docker inspect --format {{.State.StartedAt}} shop-sync-1'));
    const before = await startOf();
    await sandbox.outputOf('kill $(cat /run/eight.pid)');
    await eventually(async () => expect(await startOf()).not.toBe(before));
    await expectSoon(fiftyCalls, (output) => expect(output).toBe(ofSeven + ofEight));
    await expectHosts([7, 8]);
    expect(await sandbox.outputOf(`${operator}rollcall sync status`)).not.toContain('note:');

    await sandbox.outputOf(eight('docker stop shop-sync-1'));
    await sandbox.outputOf(`${operator}rollcall sync remove docker-10-0-0-8 --docker`);
    await expectHosts([7]);
  });
});
