// Tests the generator's input validation and links. `npm run docs:api:check` checks docs/reference/api.md itself.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { type Interface, publicFiles, readInterface } from '../../../scripts/generate/docs-api/interface.ts';
import { renderPage } from '../../../scripts/generate/docs-api/render.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { readText, root } from '../../kit/project/project.ts';

describe('the API reference', () => {
  const all = readInterface(root, publicFiles);
  const page = renderPage(all);

  it('has a heading for each link within the page, and each heading once', () => {
    const anchors = [...page.matchAll(/^#+ (.+)$/gm)].map(([, title = '']) =>
      title.toLowerCase().replaceAll('.', '').replaceAll(' ', '-'),
    );
    const links = [...page.matchAll(/\]\(#([^)]+)\)/g)].map(([, anchor]) => anchor);
    expect(links.length).toBeGreaterThan(100);
    expect(links.filter((anchor) => !anchors.includes(anchor ?? ''))).toEqual([]);
    expect(new Set(anchors).size).toBe(anchors.length);
  });

  it('links each reason to its row', () => {
    const rows = [...readText('docs/reference/errors.md').matchAll(/<a id="([a-z_]+)">/g)].map(([, anchor]) => anchor);
    const links = [...page.matchAll(/\]\(errors\.md#([^)]+)\)/g)].map(([, anchor]) => anchor);
    expect(links.length).toBeGreaterThan(50);
    expect(links.filter((anchor) => !rows.includes(anchor))).toEqual([]);
  });

  it('shows every message, enum, field and value once', () => {
    const shown = [...page.matchAll(/^#+ (\w+)$/gm)].map(([, title]) => title);
    expect(shown).toEqual(expect.arrayContaining(all.types.map((type) => type.name)));
    const rows = page.match(/^\| \d+ \| `/gm) ?? [];
    const entries = all.types.flatMap((type): readonly unknown[] => (type.kind === 'enum' ? type.values : type.fields));
    expect(rows).toHaveLength(entries.length);
  });

  it('rejects a method without an entry, and an unused type', () => {
    const more: Interface = {
      ...all,
      services: [...all.services, { name: 'Other', comment: '', methods: [methodNamed('Other.Look')] }],
    };
    expect(() => renderPage(more)).toThrow('Other.Look has no entry');
    const lonely = { kind: 'enum', name: 'Lonely', comment: '', values: [] } as const;
    expect(() => renderPage({ ...all, types: [...all.types, lonely] })).toThrow('no method needs Lonely');
  });

  function methodNamed(name: string): Interface['services'][number]['methods'][number] {
    const request = 'DiscoverRequest';
    return { name, path: '', comment: '', request, requestStream: false, response: request, responseStream: false };
  }
});

describe('the proto reader', () => {
  const folder = new Scratch().path;

  it('gives comments, labels, oneofs and streams', () => {
    writeFileSync(
      join(folder, 'a.proto'),
      `syntax = "proto3";
package test.v1;
// Answers.
service Oracle {
  // Over two
  // lines.
  rpc Ask(stream Question) returns (Answer);
}
message Question {
  // How far.
  optional uint32 depth = 1;
  map<string, Kind> kinds = 3;
  // Either.
  oneof choice {
    string left = 4;
    uint64 right_side = 5;
  }
}
message Answer { repeated string words = 1; }
enum Kind {
  KIND_A = 0;
  // The other.
  KIND_B = 1;
}
`,
    );
    const { services, types } = readInterface(folder, ['a.proto']);
    expect(services[0]?.methods[0]).toMatchObject({
      name: 'Oracle.Ask',
      path: '/test.v1.Oracle/Ask',
      comment: 'Over two lines.',
      requestStream: true,
      responseStream: false,
    });
    const question = types.find((type) => type.name === 'Question');
    expect(question).toMatchObject({
      choices: [{ name: 'choice', comment: 'Either.', fields: ['left', 'right_side'] }],
      fields: [
        { name: 'depth', number: 1, type: 'uint32', label: 'optional', choice: '', comment: 'How far.' },
        { name: 'kinds', number: 3, type: 'Kind', label: 'map', keyType: 'string' },
        { name: 'left', number: 4, choice: 'choice' },
        { name: 'right_side', number: 5, choice: 'choice' },
      ],
    });
    expect(types.find((type) => type.name === 'Answer')).toMatchObject({ fields: [{ label: 'repeated' }] });
    expect(types.find((type) => type.name === 'Kind')).toMatchObject({
      values: [{ comment: '' }, { comment: 'The other.' }],
    });
  });
});
