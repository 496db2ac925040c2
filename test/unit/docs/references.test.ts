// Checks that the documented errors match the code, and that paths and links in the docs exist.
import { dirname, posix } from 'node:path';
import { describe, expect, it } from 'vitest';
import { reasonCodes } from '../../../src/domain/errors.ts';
import { readText, repositoryPaths } from '../../kit/project/project.ts';

describe('docs/reference/errors.md', () => {
  const row = /^\| `([A-Z_]+)` \| `([A-Z_]+)` \| (yes|no) \| (.+) \| (.+) \|$/gm;
  const rows = [...readText('docs/reference/errors.md').matchAll(row)].map(([, reason, code, retry, when]) => {
    return { reason: reason ?? '', code, retry, when: when ?? '' };
  });
  /** Sources of errors returned to clients, excluding peer errors and the client library's own. */
  const sources = repositoryPaths().filter((path) =>
    /^src\/\w+\/(?:api|auth|grpc|limits|watch|replica|routing|rollout|call-stats)\/.*\.ts$/.test(path),
  );
  const betweenMembers = ['src/core/replica/serving/snapshot-exchange.ts', 'src/core/replica/serving/peer-requests.ts'];
  const given = sources
    .filter((path) => !betweenMembers.includes(path))
    .flatMap((path) => constructionsIn(readText(path)).map((construction) => ({ path, ...construction })));
  /** State machine rejections become errors with the same reason. */
  const rejections = [...readText('src/core/state-machine/types.ts').matchAll(/^ {2}\| '([A-Z_]+)';?$/gm)].map(
    ([, name]) => name,
  );

  it('documents exactly the defined reasons, each with its status code', () => {
    expect(rows.map(({ reason, code }) => [reason, code])).toEqual(Object.entries(reasonCodes));
  });

  it('documents the retry hint of each reason correctly', () => {
    const retried = new Map(rows.map(({ reason, retry }) => [reason, retry]));
    expect(given.length).toBeGreaterThan(10);
    for (const { path, reason, hint } of given) {
      expect([path, reason, hint ? 'yes' : 'no']).toEqual([path, reason, retried.get(reason)]);
    }
  });

  it('marks the reasons that are unused or come only from gRPC', () => {
    const names = [...given.map(({ reason }) => reason), ...rejections, 'INVALID_FIELD'];
    const neverGiven = Object.keys(reasonCodes).filter((reason) => !names.includes(reason));
    const said = rows.filter(({ when }) => /^(?:Reserved|Without details, from gRPC): /.test(when));
    // The reason for an abandoned write is a variable, set where the replica gives up.
    const byVariable = ['NO_LEADER', 'NOT_PROPOSED', 'OUTCOME_UNKNOWN'];
    expect(neverGiven.filter((reason) => !byVariable.includes(reason))).toEqual(said.map(({ reason }) => reason));
  });
});

/** Every `new RollcallError('REASON', ...)`, and whether it has a hint to retry. */
function constructionsIn(text: string): { readonly reason: string; readonly hint: boolean }[] {
  const found: { readonly reason: string; readonly hint: boolean }[] = [];
  for (const match of text.matchAll(/new RollcallError\(\s*'([A-Z_]+)'/g)) {
    let end = match.index + match[0].length;
    for (let open = 1; open > 0 && end < text.length; end++) {
      if (text[end] === '(') open++;
      if (text[end] === ')') open--;
    }
    found.push({ reason: match[1] ?? '', hint: text.slice(match.index, end).includes('retryAfterMs') });
  }
  return found;
}

describe('documents', () => {
  const files = repositoryPaths();
  const documents = files.filter((path) => /^(?:(?:docs|examples)\/.*|[^/]+)\.md$/.test(path));
  /** Files, and the folders that they are in. */
  const places = new Set(
    files.flatMap((path) => path.split('/').map((_, i, parts) => parts.slice(0, i + 1).join('/'))),
  );
  /** A path below one of these folders between back quotes. */
  const named = /`((?:src|test|scripts|docs|proto|cluster-configs)\/[\w./*{},-]+)`/g;

  /** Whether the path exists. Expands `a/*.ts` and `a/{b,c}.ts` like a shell. */
  function isThere(path: string): boolean {
    const pattern = path
      .replace(/\/$/, '')
      .replace(/\./g, '\\.')
      .replace(/\*/g, '[^/]*')
      .replace(/\{([^}]*)\}/g, (_, choices: string) => `(?:${choices.replaceAll(',', '|')})`);
    return [...places].some((place) => new RegExp(`^${pattern}$`).test(place));
  }

  it.each(documents)('%s mentions only existing paths', (document) => {
    const paths = [...readText(document).matchAll(named)].map(([, path]) => path ?? '');
    expect(paths.filter((path) => !isThere(path))).toEqual([]);
  });

  /** A page's link targets: GitHub's heading anchors, and explicit anchors. */
  function anchorsOf(page: string): string[] {
    const text = readText(page).replaceAll(/^ *```.*?^ *```$/gms, '');
    const headings = [...text.matchAll(/^#+ (.+)$/gm)].map(([, title = '']) =>
      title
        .toLowerCase()
        .replaceAll(/[^\w\s-]/g, '')
        .replaceAll(' ', '-'),
    );
    return [...headings, ...[...text.matchAll(/<a id="([^"]+)">/g)].map(([, id = '']) => id)];
  }

  it.each(documents)('%s has no broken links', (document) => {
    const links = [...readText(document).matchAll(/\]\((?!https?:)([^)#\s]*)(?:#([^)]+))?\)/g)];
    const broken = links.filter(([, path = '', anchor]) => {
      const target = path === '' ? document : posix.join(dirname(document), path).replace(/\/$/, '');
      return !places.has(target) || (anchor !== undefined && !anchorsOf(target).includes(anchor));
    });
    expect(broken.map(([link]) => link)).toEqual([]);
  });

  it('are scanned, and a wrong path is detected', () => {
    expect(documents).toContain('docs/GUARANTEES.md');
    expect(
      ['src/core/raft', 'test/unit/raft/raft-paper-*.test.ts', 'src/{core,registry}', 'README.md'].filter(
        (path) => !isThere(path),
      ),
    ).toEqual([]);
    expect(['src/rafts', 'test/unit/raft/*.md', 'src/{x,y}'].filter(isThere)).toEqual([]);
  });
});
