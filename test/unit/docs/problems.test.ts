import { describe, expect, it } from 'vitest';
import { readText, repositoryPaths } from '../../kit/project/project.ts';

describe('the problems of a change in docs/reference/errors.md', () => {
  it('match those that members return, without duplicates', () => {
    const replica = repositoryPaths().filter((path) => /^src\/core\/replica\/.*\.ts$/.test(path));
    const given = replica.map(readText).flatMap((text) => [
      ...[...text.matchAll(/\bmembershipRejected\(\s*'([\w-]+)'/g)].map(([, problem]) => problem),
      // These problems use the Raft core's names.
      ...[...text.matchAll(/\bcase '([\w-]+)':\s+return membershipRejected\(\s*reason\b/g)].map(
        ([, problem]) => problem,
      ),
    ]);
    const section = /^## Problems of a change\n(.*?)^## /ms.exec(readText('docs/reference/errors.md'))?.[1];
    const named = [...(section ?? '').matchAll(/^\| (`.+?) \|/gm)].flatMap(
      ([, cell = '']) => cell.match(/[\w-]+/g) ?? [],
    );
    expect(given.length).toBeGreaterThan(10);
    expect(new Set(named)).toEqual(new Set(given));
    expect(named).toHaveLength(new Set(named).size);
  });
});
