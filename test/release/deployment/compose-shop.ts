// What a reader of docker.md has: a clone, an engine with the base images, and calls to the shop.
import { cpSync, realpathSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { repositoryPaths, root } from '../../kit/project/project.ts';
import { blockStarting } from '../../kit/support/docs/page-blocks.ts';
import { quoted, type Sandbox } from './sandbox.ts';

export const block = (start: string): string => blockStarting('docs/guides/docker.md', start);

/** Creates the folder `clone`, and makes Compose a command of Docker. */
export async function addClone(sandbox: Sandbox): Promise<void> {
  const sources = new Scratch();
  for (const path of repositoryPaths()) cpSync(join(root, path), sources.file(path));
  await sandbox.outputOf(`cp -r ${sources.path} clone
    mkdir -p .docker/cli-plugins
    ln -s "$(command -v docker-compose)" .docker/cli-plugins/`);
}

/**
 * The sandbox reaches no registry, so this machine's programs stand for the two images of Node.js. In the one that
 * builds Rollcall, `npm` only links the packages of this clone.
 */
export async function addBaseImages(sandbox: Sandbox, onHost: (script: string) => string): Promise<void> {
  const npm = '#!/bin/sh\nif [ $1 = ci ]; then ln -s /node_modules .; else rm node_modules; mkdir node_modules; fi\n';
  const modules = realpathSync(join(root, 'node_modules'));
  await sandbox.slowOutputOf(
    onHost(`
    mkdir -p base/bin base/usr/local/bin base/tmp
    chmod 1777 base/tmp
    programs="${process.execPath} $(for each in env sh mkdir chown ln rm wget; do which $each; done)"
    cp -L $programs base/bin/
    cp -L --parents /etc/ld.so.cache /usr/bin/env $(ldd $programs | grep -o '/[^ ]*\\.so[^ ]*' | sort -u) base/
    cp -L --parents $(ldconfig -p | grep -oE '/[^ ]*/lib(rt|dl|pthread)\\.so\\.[0-9]$') base/
    printf %s ${quoted(npm)} > base/bin/npm
    chmod +x base/bin/npm
    import() { docker import --change 'ENV PATH=/usr/local/bin:/bin' - $1; }
    tar -cf - -C base . | import node:26-alpine
    tar -cf - -C base . -C ${dirname(modules)} node_modules | import node:26-bookworm-slim
    rm -r base`),
  );
}

export interface Responses {
  /** By the status, and the body of a success. */
  readonly counts: Readonly<Record<string, number>>;
  /** The longest time without a success. */
  readonly gapMs: number;
}

/** Four callers that post to `web`, each with a pause of 20 ms, for at most ten minutes. */
const caller = `
  const [counts, endMs] = [{}, Date.now() + 600_000];
  let [isOver, gapMs, servedMs] = [false, 0, Date.now()];
  process.on('SIGINT', () => (isOver = true));
  const call = () => fetch('http://127.0.0.1:7404/web/', { method: 'POST', body: 'order', signal: AbortSignal.timeout(40_000) })
    .then(async (response) => response.status + (response.ok ? ' ' + (await response.text()).trim() : (await response.text(), '')))
    .catch(() => 'no response');
  const lane = async () => {
    while (!isOver && Date.now() < endMs) {
      const result = await call();
      if (result.startsWith('200')) [gapMs, servedMs] = [Math.max(gapMs, Date.now() - servedMs), Date.now()];
      if (!(result in counts)) console.log('first:', result);
      counts[result] = (counts[result] ?? 0) + 1;
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
  };
  await Promise.all([1, 2, 3, 4].map(lane));
  console.log(JSON.stringify({ counts, gapMs }));`;

/** Posts through the gateway while `work` runs. The gateway never repeats such a call, so each loss shows. */
export async function postDuring(
  sandbox: Sandbox,
  onHost: (script: string) => string,
  work: () => Promise<unknown>,
): Promise<Responses> {
  const calls = sandbox.start(onHost(`exec ${process.execPath} --input-type=module -e ${quoted(caller)}`));
  await calls.until('the first response', () => calls.output.includes('first:'));
  try {
    await work();
  } finally {
    await calls.interrupt();
  }
  return JSON.parse(calls.output.trim().split('\n').at(-1) ?? '') as Responses;
}
