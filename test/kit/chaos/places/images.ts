import { join } from 'node:path';
import { type ContainerRuntimeClient, GenericContainer, getContainerRuntimeClient, ImageName } from 'testcontainers';
import type { ContainerImages } from './containers.ts';

const root = join(import.meta.dirname, '../../../..');
/** The images built by scripts/test/base-image.sh. */
const localBase = 'rollcall-base:local';
const localBuildBase = 'rollcall-build-base:local';

/** Returns undefined if Docker is unavailable. */
export async function dockerClient(): Promise<ContainerRuntimeClient | undefined> {
  try {
    return await getContainerRuntimeClient();
  } catch {
    return undefined;
  }
}

/**
 * Builds the member and tools images. Environment variables select the base images, as in cluster-configs/compose.yaml.
 * Otherwise the local base images are used if they exist.
 *
 * @param context The directory with the member's Dockerfile. Default: this repository.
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

/** Removes a member image created by buildImages, and its unshared layers. */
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
  // Keep the layers as a build cache.
  await remove(client, image, { keepLayers: true });
  try {
    await GenericContainer.fromDockerfile(context).withBuildArgs(named).build(image, { deleteOnExit: false });
  } catch (cause) {
    const hint =
      'where no image can be pulled, run scripts/test/base-image.sh first; DEBUG=testcontainers:build shows more';
    throw new Error(`${image} could not be built from ${context}: ${hint}`, { cause });
  }
}
