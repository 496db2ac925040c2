import { join } from 'node:path';
import { type ContainerRuntimeClient, GenericContainer, getContainerRuntimeClient, ImageName } from 'testcontainers';
import type { ContainerImages } from './containers.ts';

const root = join(import.meta.dirname, '../../../..');
/** What scripts/test/base-image.sh makes. */
const localBase = 'rollcall-base:local';
const localBuildBase = 'rollcall-build-base:local';

/** undefined where no Docker engine answers. */
export async function dockerClient(): Promise<ContainerRuntimeClient | undefined> {
  try {
    return await getContainerRuntimeClient();
  } catch {
    return undefined;
  }
}

/**
 * Builds the image of the repository's Dockerfile, and that of the tools. The base images are those that the
 * environment names, as for cluster-configs/compose.yaml; otherwise the local ones, where they are there.
 *
 * @param context Directory with the Dockerfile of the member. Default: this repository.
 */
export async function buildImages(
  client: ContainerRuntimeClient,
  tag: string = 'chaos',
  context: string = root,
): Promise<ContainerImages> {
  const { ROLLCALL_BASE, ROLLCALL_BUILD_BASE } = process.env;
  const isLocal = ROLLCALL_BASE === undefined && (await client.image.exists(ImageName.fromString(localBase)));
  const base = ROLLCALL_BASE ?? (isLocal ? localBase : undefined);
  const buildBase = ROLLCALL_BUILD_BASE ?? (isLocal ? localBuildBase : base);
  const named = base === undefined ? {} : { BASE: base, BUILD_BASE: buildBase ?? base };
  const images: ContainerImages = { member: `rollcall:${tag}`, tools: 'rollcall-chaos-tools:latest' };
  await build(client, context, images.member, named);
  await build(client, join(import.meta.dirname, 'tools'), images.tools, base === undefined ? {} : { BASE: base });
  return images;
}

/** Removes the image of a member that buildImages has made, with the layers that no other one has. */
export async function removeImage(tag: string): Promise<void> {
  const client = await dockerClient();
  if (client !== undefined) await remove(client, `rollcall:${tag}`, { keepLayers: false });
}

async function remove(
  client: ContainerRuntimeClient,
  image: string,
  { keepLayers }: { readonly keepLayers: boolean },
): Promise<void> {
  try {
    await client.container.dockerode.getImage(image).remove({ force: true, noprune: keepLayers });
  } catch (error) {
    if ((error as { readonly statusCode?: number }).statusCode !== 404) throw error;
  }
}

/** Removes the old image first: testcontainers would mistake it for the result of a failed build. */
async function build(
  client: ContainerRuntimeClient,
  context: string,
  image: string,
  named: Readonly<Record<string, string>>,
): Promise<void> {
  // What has not changed is not built again.
  await remove(client, image, { keepLayers: true });
  try {
    await GenericContainer.fromDockerfile(context).withBuildArgs(named).build(image, { deleteOnExit: false });
  } catch (cause) {
    const hint =
      'where no image can be pulled, run scripts/test/base-image.sh first; DEBUG=testcontainers:build shows more';
    throw new Error(`${image} could not be built from ${context}: ${hint}`, { cause });
  }
}
