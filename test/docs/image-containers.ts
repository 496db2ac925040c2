import { join } from 'node:path';
import { must } from '../../src/base/assert.ts';
import { quoted, type Sandbox } from './sandbox.ts';
import type { TerminalCommand } from './terminal.ts';

/** As `docker-compose config` prints it. */
export interface ComposeService {
  readonly image: string;
  readonly hostname?: string;
  readonly environment: Readonly<Record<string, string>>;
  readonly healthcheck: { readonly test: readonly string[] };
  readonly ports: readonly { readonly target: number; readonly published: string }[];
  readonly volumes: readonly { readonly type: string; readonly source: string; readonly target: string }[];
}

interface ImageConfig {
  readonly User: string;
  readonly Env: readonly string[];
  readonly WorkingDir: string;
  readonly Entrypoint: readonly string[];
  readonly Cmd: readonly string[];
}

export interface Image {
  readonly tags: readonly string[];
  readonly files: string;
  readonly config: ImageConfig;
}

/** Unpacks a file for `docker load`. */
export async function unpackImage(sandbox: Sandbox, file: string): Promise<Image> {
  const manifests = await sandbox.outputOf(`mkdir -p image/files; tar -xzf ${file} -C image; cat image/manifest.json`);
  const [manifest] = JSON.parse(manifests) as { Config: string; RepoTags: string[]; Layers: string[] }[];
  const { Config, Layers, RepoTags } = must(manifest, 'a manifest');
  for (const layer of Layers) await sandbox.outputOf(`tar --numeric-owner -xf image/${layer} -C image/files`);
  const { config } = JSON.parse(await sandbox.outputOf(`cat image/${Config}`)) as { config: ImageConfig };
  return { tags: RepoTags, files: join(sandbox.directory, 'image/files'), config };
}

/**
 * Runs the services of a Compose file without Docker: in the read-only files of an image, with its user and command,
 * and with their mounts and variables. They share one network, so each listens on 127.0.0.1 at the port it publishes.
 */
export class ImageContainers {
  readonly #sandbox: Sandbox;
  readonly #image: Image;
  readonly #services: Readonly<Record<string, ComposeService>>;
  readonly #folder: string;

  /** @param name Of a new folder in the sandbox. Volumes lie outside it, and so outlast the containers. */
  constructor(sandbox: Sandbox, image: Image, services: Readonly<Record<string, ComposeService>>, name: string) {
    this.#sandbox = sandbox;
    this.#image = image;
    this.#services = services;
    this.#folder = join(sandbox.directory, name);
  }

  async create(id: string): Promise<void> {
    const root = join(this.#folder, id);
    const { files } = this.#image;
    await this.#sandbox.outputOf(`
      mkdir -p ${root} ${root}.changes ${root}.work
      mount -t overlay -o lowerdir=${files},upperdir=${root}.changes,workdir=${root}.work none ${root}
      echo 127.0.0.1 ${Object.keys(this.#services).join(' ')} > ${root}/etc/hosts
      mkdir ${root}/proc
      mount -t proc none ${root}/proc`);
    await this.#sandbox.addDevices(root);
    for (const { type, source, target } of this.#service(id).volumes) {
      if (type === 'volume') {
        await this.#sandbox.outputOf(`
          [ -d ${source} ] || cp -a ${files}${target} ${source}
          mount --bind ${source} ${root}${target}`);
      } else if (target.endsWith('.yaml')) {
        const text = this.#withRealPorts(await this.#sandbox.outputOf(`cat ${source}`), id);
        await this.#sandbox.outputOf(`printf %s ${quoted(text)} > ${root}${target}`);
      } else await this.#sandbox.outputOf(`mkdir ${root}${target}; mount --bind -o ro ${source} ${root}${target}`);
    }
    await this.#sandbox.outputOf(`mount -o remount,bind,ro ${root}`);
  }

  start(id: string): TerminalCommand {
    const { Cmd, Entrypoint } = this.#image.config;
    return this.#run(id, [...Entrypoint, ...Cmd]);
  }

  check(id: string): TerminalCommand {
    return this.#run(id, this.checkOf(id));
  }

  checkOf(id: string): string[] {
    const [, ...words] = this.#service(id).healthcheck.test;
    return words.map((word) => this.#withRealPorts(word, id));
  }

  #run(id: string, words: readonly string[]): TerminalCommand {
    const { Env, User, WorkingDir } = this.#image.config;
    const { environment, hostname = 'container' } = this.#service(id);
    const own = Object.entries(environment).map(([name, value]) => `${name}=${this.#withRealPorts(value, id)}`);
    const [user, group] = User.split(':');
    const enter = `unshare --root ${join(this.#folder, id)} --wd ${WorkingDir} --setuid ${user} --setgid ${group}`;
    const variables = [...Env, `HOSTNAME=${hostname}`, ...own].map(quoted).join(' ');
    return this.#sandbox.start(`exec env -i ${variables} ${enter} ${words.map(quoted).join(' ')}`);
  }

  #withRealPorts(text: string, own: string): string {
    return text.replace(/([\w.]+):740(\d)\b/g, (_, host: string, offset: string) => {
      const isNamed = host in this.#services;
      const first = this.#service(isNamed ? host : own).ports.find(({ target }) => target === 7_400)?.published;
      return `${isNamed ? host : '127.0.0.1'}:${Number(first) + Number(offset)}`;
    });
  }

  #service(id: string): ComposeService {
    return must(this.#services[id], `the service ${id}`);
  }
}
