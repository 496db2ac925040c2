import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { buildShim } from '../shim/build-shim.ts';
import { ContainerPlace, removeAllContainers } from './containers.ts';
import { buildImages, dockerClient } from './images.ts';
import { canMakeNamespaces, makeNamespaces } from './namespaces.ts';
import type { Capability, Place, PlaceName, PlaceOptions } from './place.ts';
import { makeProcesses } from './processes.ts';
import { canMakeDisks } from './small-disks.ts';

export interface ChosenPlace {
  readonly name: PlaceName;
  readonly abilities: ReadonlySet<Capability>;
  /** For PlaceOptions. */
  readonly shim: string | undefined;
  readonly makePlace: (options: PlaceOptions) => Promise<Place>;
  /** Removes resources that no Place owns. Call it before the process exits. */
  readonly removeAll: () => Promise<void>;
}

/** The requested environment is unavailable on this machine. */
export class NoSuchPlace extends Error {}

const launcher = join(import.meta.dirname, '../../../../dist/cli/launcher.cjs');

/**
 * Prepares the requested environment.
 *
 * @param asked A PlaceName, or 'auto' for the first available one.
 *
 * @param source The image's tag and build directory. Default: this repository.
 */
export async function choosePlace(
  asked: string,
  say: (line: string) => void,
  source?: { readonly tag: string; readonly directory: string },
): Promise<ChosenPlace> {
  const shim = buildShim();
  const shimAbility: readonly Capability[] = shim === undefined ? [] : ['shim'];
  const removeAll = (): Promise<void> => Promise.resolve();
  const abilities = new Set<Capability>(shimAbility);
  if (await canMakeDisks()) abilities.add('small-disk');
  const local = { name: 'processes', abilities, shim, makePlace: makeProcesses, removeAll } as const;
  if (asked === 'processes') return built(local);
  const client = asked === 'namespaces' ? undefined : await dockerClient();
  if (client !== undefined) {
    say('containers: builds the image');
    // The Ryuk cleanup image cannot be pulled everywhere, so the harness cleans up itself.
    process.env['TESTCONTAINERS_RYUK_DISABLED'] = 'true';
    const images = await buildImages(client, source?.tag, source?.directory);
    return {
      name: 'containers',
      abilities: new Set<Capability>(['network', 'small-disk', ...shimAbility]),
      shim,
      makePlace: (options) => ContainerPlace.make(options, images),
      removeAll: () => removeAllContainers(client),
    };
  }
  if (asked === 'containers') throw new NoSuchPlace('no Docker engine answers: start it, or choose another place');
  if (await canMakeNamespaces()) {
    say('processes in network namespaces');
    const inNamespaces = new Set<Capability>(['network', 'small-disk', ...shimAbility]);
    return built({ ...local, name: 'namespaces', abilities: inNamespaces, makePlace: makeNamespaces });
  }
  if (asked === 'namespaces') throw new NoSuchPlace('network namespaces need Linux, root, iproute2 and iptables');
  say('plain processes: no Docker engine answers, and network namespaces cannot be made');
  return built(local);
}

function built(place: ChosenPlace): ChosenPlace {
  if (!existsSync(launcher)) throw new NoSuchPlace(`${launcher} is missing: run npm run build`);
  return place;
}
