import type { ServiceEntry } from './shapes.ts';

/**
 * The order of `?near`. Members measure no distances, so only the node's own entries move to the front. Yields
 * undefined where the reader may pause.
 *
 * @param node Empty keeps the order.
 * @param list Runs twice, so that no list is held in memory.
 */
export function* nearestFirst(
  node: string,
  list: () => Iterable<ServiceEntry | undefined>,
): Generator<ServiceEntry | undefined, void, undefined> {
  if (node === '') {
    yield* list();
    return;
  }
  for (const isNear of [true, false]) {
    for (const entry of list()) yield (entry?.Node.Node === node) === isNear ? entry : undefined;
  }
}
