// Builds the Consul program of docs/guides/spring-boot.md with Maven, and runs it against a member.
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { expect, it, onTestFinished, type TestContext, vi } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { devDocument, RollcallProcess, startDev } from '../../kit/support/cli/rollcall-process.ts';
import { freePorts } from '../../kit/fixtures/free-ports.ts';
import { readText } from '../../kit/project/project.ts';
import { blocksOf, stepsOf } from '../../kit/support/docs/page-blocks.ts';
import { isInstalled, TerminalCommand } from '../../kit/support/docs/terminal.ts';

/** Each look starts a process, which takes processor time from Java. */
const patiently = { timeout: 120_000, interval: 500 };

/** Saves the blocks that the page tells to save, and returns the others. */
function saveFiles(page: string, scratch: Scratch): string[] {
  const blocks = blocksOf(page).map(({ text }) => text);
  const files = [...page.matchAll(/^Save `([^`]+)`/gm)].map(([, name = '']) => scratch.file(name));
  for (const file of files) {
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, must(blocks.shift(), `a block for ${file}`));
  }
  return blocks;
}

async function build(command: string, cwd: string, context: TestContext): Promise<void> {
  const needs = 'needs Java 25, Maven 3.10 and the libraries of the page, which .ci/install fetches';
  if (!['javac', 'mvn'].every(isInstalled)) context.skip(needs);
  // A test fetches nothing.
  const maven = new TerminalCommand(`${command} --offline`, cwd, process.env);
  onTestFinished(() => maven.end());
  await vi.waitUntil(() => !maven.isRunning, patiently);
  const exitCode = await maven.exitCode();
  if (/release version|in offline mode/.test(maven.output)) context.skip(needs);
  expect({ exitCode, output: maven.output }).toMatchObject({ exitCode: 0 });
}

async function startMember() {
  const { process: dev, address } = await startDev();
  const { web } = JSON.parse(devDocument.exec(dev.stdout)?.[0] ?? '') as { web: string };
  const rollcall = async (...args: readonly string[]): Promise<string> => {
    const command = new RollcallProcess([...args, '--server', address]);
    await command.exitCode;
    return command.stdout;
  };
  // Otherwise Spring would listen on all addresses of the machine, and register the first.
  const env = {
    ...process.env,
    SERVER_ADDRESS: '127.0.0.1',
    SPRING_CLOUD_CONSUL_DISCOVERY_HOSTNAME: '127.0.0.1',
    SPRING_CLOUD_CONSUL_HOST: '127.0.0.1',
    SPRING_CLOUD_CONSUL_PORT: web.split(':')[1],
    // Java starts sooner without its second compiler.
    JDK_JAVA_OPTIONS: '-XX:TieredStopAtLevel=1',
  };
  return { rollcall, env };
}

it('the Consul recipe of docs/guides/spring-boot.md works as written', async (context) => {
  const scratch = new Scratch();
  const [first, second] = await freePorts(2);
  const [, recipe = ''] = readText('docs/guides/spring-boot.md').split('## Keep Spring Cloud Consul');
  const page = recipe.replace(/\b808[12]\b/g, (port) => `${port === '8081' ? first : second}`);
  const [start = [], calls = [], ...further] = saveFiles(page, scratch).map(stepsOf);
  expect([start.length, calls.length, further]).toEqual([4, 2, []]);
  const [enter = '', make = '', ...programs] = start.map(({ command }) => command);
  await build(`${enter} && ${make}`, scratch.path, context);

  const { rollcall, env } = await startMember();
  const type = (line: string): TerminalCommand => {
    const command = new TerminalCommand(`${enter} && exec ${line}`, scratch.path, env);
    onTestFinished(() => command.end());
    return command;
  };
  const instances = programs.map((line) => type(line.replace(/ &$/, '')));
  // Spring caches its list, so this test calls only when the list is whole.
  await vi.waitFor(async () => {
    const callable = await rollcall('resolve', 'greeter');
    if ([first, second].every((port) => callable.includes(`127.0.0.1:${port}\n`))) return;
    throw new Error(`Only these can be called: ${callable}\n${instances.map(({ output }) => output).join('\n')}`);
  }, patiently);

  const answerTo = async (line: string): Promise<string> => {
    const curl = type(`${line} --silent --show-error`);
    await curl.exitCode();
    return curl.output.trimEnd();
  };
  // Spring begins its round at a random instance.
  const { command, output } = must(calls[0], 'a call');
  if ((await answerTo(command)) === output?.join('\n')) await answerTo(command);
  for (const call of [...calls, ...calls]) expect(await answerTo(call.command)).toBe(call.output?.join('\n'));

  const registered = async (): Promise<unknown> =>
    JSON.parse(await rollcall('discover', 'greeter', '--output', 'json'));
  const check = { kind: 'http', path: '/actuator/health', intervalMs: 10_000 };
  expect(await registered()).toMatchObject({ instances: [{ check }, { check }] });

  const untilAnswered = (...ports: readonly unknown[]): Promise<void> =>
    vi.waitFor(async () => {
      const responses = new Set<string>();
      for (let i = 0; i < 6; i++) responses.add(await answerTo(command));
      expect(responses).toEqual(new Set(ports.map((port) => `hello from ${String(port)}`)));
    }, patiently);
  const drain = ['drain', 'greeter', '--id', `greeter-${second}@127.0.0.1`];
  await rollcall(...drain);
  await untilAnswered(first);
  await rollcall(...drain, '--undo');
  await untilAnswered(first, second);
  await must(instances[1], 'a second instance').interrupt('SIGKILL');
  await untilAnswered(first);
  await must(instances[0], 'a first instance').interrupt('SIGTERM');
  expect(await registered()).toMatchObject({ instances: [{ endpoints: [{ port: second }], callable: false }] });
}, 360_000);
