import { parseEnv } from 'node:util';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { FileError, textOf } from '../../../src/base/text/file-text.ts';
import { envValue } from '../../../src/cli/config/env-text.ts';
import { exportText } from '../../../src/cli/config/export-text.ts';
import { formatOf, type ImportFormat, parseKeys } from '../../../src/cli/config/key-file.ts';
import type { ConfigEntry } from '../../../src/client/config/config-types.ts';
import { cases } from '../../kit/project/effort.ts';

/** Parses a file into keys and string values. */
function read(content: string | Uint8Array, format: ImportFormat = 'yaml', prefix = ''): Record<string, string> {
  const text = textOf(Buffer.from(content), 'f');
  const { keys } = parseKeys(text, 'f', format, prefix);
  return Object.fromEntries(keys.map(({ key, value }) => [key, Buffer.from(value).toString()]));
}

/** The problems of a file, without its name. */
function problems(content: string, format: ImportFormat = 'yaml'): string[] {
  try {
    return [`read as ${JSON.stringify(read(content, format))}`];
  } catch (error) {
    if (!(error instanceof FileError)) throw error;
    return error.message.split('\n').map((line) => line.replace(/^f:/, ''));
  }
}

const base64 = (text: string) => Buffer.from(text).toString('base64');

describe('keys in YAML and JSON', () => {
  it('keep their literal values, without YAML type coercion', () => {
    const written = ['1.10', '007', '0x1F', '1e3', 'yes', 'No', 'true', '2024-01-02', '12:30', '12345678901234567890'];
    const yaml = written.map((value, i) => `k${i}: ${value}\n`).join('');
    expect(Object.values(read(yaml))).toEqual(written);
    expect(read('{"a": 1.10, "b": 1E3, "c": false, "d": "x"}')).toEqual({ a: '1.10', b: '1E3', c: 'false', d: 'x' });
  });

  it('can be flat or nested, and get the prefix', () => {
    const yaml = 'web/a: 1\nweb: &web\n  b: "2"\n  db: { url: x }\nstaging/:\n  <<: *web\n  b: |\n    3\n';
    expect(read(yaml, 'yaml', 'eu/')).toEqual({
      'eu/web/a': '1',
      'eu/web/b': '2',
      'eu/web/db/url': 'x',
      'eu/staging/b': '3\n',
      'eu/staging/db/url': 'x',
    });
  });

  it('may set the active Spring profiles', () => {
    const yaml = 'spring:\n  profiles:\n    active: docker\n  profiles.include: mysql\n';
    expect(read(yaml)).toEqual({ 'spring/profiles/active': 'docker', 'spring/profiles.include': 'mysql' });
  });

  it('go to one prefix for each Spring profile', () => {
    const documents = [
      'server: { port: 1 }\nhosts: [a, b]',
      'spring.config.activate.on-profile: dev | test\nserver.port: 2\nlate: 1',
      'spring: { profiles: [dev] }\nserver: { port: 3 }',
      'late: 2\nhosts: [c]',
      '',
    ];
    expect(read(documents.join('\n---\n'), 'yaml', 'config/shop/')).toEqual({
      'config/shop/server/port': '1',
      'config/shop/hosts[0]': 'c',
      'config/shop/late': '2',
      'config/shop,dev/server/port': '3',
      'config/shop,test/server.port': '2',
    });
  });

  it('have lists, brackets and empty values in the format spring', () => {
    const yaml = 'routes:\n- id: a\n  filters: [x]\ncors:\n  "[/**]": { origins: [] }\npassword:\nnone: {}\n';
    expect(read(yaml, 'spring')).toEqual({
      'routes[0]/id': 'a',
      'routes[0]/filters[0]': 'x',
      'cors[/**]/origins': '',
      password: '',
    });
  });

  it('can be secret, have flags, or be binary', () => {
    const { keys } = parseKeys('a: { $value: x, $secret: true, $flags: 7 }\nb: { $base64: AAE= }', 'f', 'yaml', '');
    expect(keys).toEqual([
      { key: 'a', value: Buffer.from('x'), secret: true, flags: 7 },
      { key: 'b', value: Buffer.from([0, 1]), secret: undefined, flags: undefined },
    ]);
  });

  it.each([
    [
      'port: 1\n---\nspring.config.activate.on-profile: docker\nurl: x\n',
      '3: spring.config.activate.on-profile: limits this document .+',
    ],
    ['a: 1\nspring:\n  profiles: a, b\n', '3: spring.profiles: limits this document .+'],
    ['spring.config.activate.on-profile: "!dev"\n', '1: .+: is a condition that no prefix can express; .+'],
    ['spring.config.activate.on-cloud-platform: kubernetes\n', '1: .+: is a condition that no prefix .+'],
    ['a:\n', '1: a: has no value; write "" if it is to be empty'],
    ['a: ~\n', '1: a: has no value; write "" if it is to be empty'],
    ['a: {}\n', '1: a: has no value; write "" if it is to be empty'],
    ['x: 1\na: [1, 2]\n', `2: a: is a list; write it as one string, such as '["a", "b"]', or add --format spring`],
    ['a: 1\na: 2\n', '2: a: is a duplicate key; write it once'],
    ['a/b: 1\na:\n  b: 2\n', '3: a.b: a/b appears twice; write it once'],
    ['"a\\tb": 1\n', '1: a\tb: "a\tb" is not a valid key; write 1 to 2048 bytes of text without control characters'],
    ['a: { $value: x, b: 1 }\n', '1: a.b: is not allowed here: .+; write the whole key'],
    ['a: { $base64: "AA" }\n', '1: a: needs either \\$value with a string, or \\$base64 .+'],
    ['a: { $value: x, $secret: yes }\n', '1: a.\\$secret: write true or false'],
    ['a: \u00a01\n', '1: has a no-break space .+'],
    ['just text\n', '1: holds no keys; write them as .+'],
    ['- a\n', '1: holds no keys; write them as .+'],
    ['# nothing\n', ' ?has no keys; write them as .+'],
    ['# settings\nA=1\n', '1: has lines NAME=value, .+ --format properties for Java, .+'],
  ])('are rejected in %j', (yaml, problem) => {
    const pattern =
      problem.includes('.+') || problem.includes('\\') ? problem : problem.replace(/[[\]().*+?]/g, '\\$&');
    expect(problems(yaml).join('\n')).toMatch(new RegExp(`^(?:f: )?${pattern}$`));
  });
});

describe('keys in JSON with comments', () => {
  const json =
    '// shop\n{\n  "port": 80, // public\n  // "old": 1,\n  "debug": /* ! */ false,\n  "url": "http://a/*b*/",\n}';

  it.each(['json', 'yaml', 'spring'] as const)('have no comment in them, in the format %s', (format) => {
    expect(read(json, format)).toEqual({ port: '80', debug: 'false', url: 'http://a/*b*/' });
    expect(read('{"a": 1.10}// x\n{"b": "c:"/* y */}', format)).toEqual({ a: '1.10', b: 'c:' });
  });

  it('differ from YAML with slashes', () => {
    expect(read('{ url: http://a//b }')).toEqual({ url: 'http://a//b' });
    expect(read('url: a // b')).toEqual({ url: 'a // b' });
  });

  it.each([
    ['{\n  port: 80, // public\n  debug: false\n}', 'yaml', '2: is not valid JSON: write names and text in double'],
    [`{"a": 1}\n{"b": 'x\\n'}`, 'json', '2: is not valid JSON: write names and text in double'],
    ['{"a": 1\n"b": 2}', 'json', '2: is not valid JSON: a comma is missing'],
    ['{"a": 1, /* x\n"b": 2}', 'yaml', 'is not valid JSON'],
    ['/* x\n*/ {"a": 1,\n"a": 2}', 'json', '3: a: is a duplicate key'],
  ] as const)('are rejected in %j', (text, format, problem) => {
    expect(problems(text, format)).toEqual([expect.stringContaining(problem)]);
  });
});

describe('keys in .properties', () => {
  it("have Java's escapes, separators and continued lines", () => {
    const text =
      '! shop\ntitle=Gr\\u00fc\\u00dfe\nurl = jdbc\\:x\\://h/$db#1\nlist: a,\\\n   b\nq "x"\n#---\nn=1\nn=2\nnone';
    const keys = { title: 'Grüße', url: 'jdbc:x://h/$db#1', list: 'a,b', q: '"x"', n: '2', none: '' };
    expect(read(text, 'properties')).toEqual(keys);
    expect(formatOf('x/application-dev.properties')).toBe('properties');
  });

  it.each(['properties', 'spring'] as const)(
    "go to one prefix for each of Spring's profiles, in the format %s",
    (format) => {
      const text = 'hosts[]=a, b\\,c\n#---\nspring.config.activate.on-profile=dev\nshop.debug=true\n';
      expect(read(text, format, 'shop/')).toEqual({
        'shop/hosts[0]': 'a',
        'shop/hosts[1]': 'b,c',
        'shop,dev/shop.debug': 'true',
      });
    },
  );

  // Observed with Spring Boot 4.2.
  it.each([
    ['!--- ', true],
    ['# x\n\n#---', true],
    ['! x\n#---', true],
    ['#---\n#---', true],
    [' #---', false],
    ['#----', false],
    ['# x\n#---', false],
    ['#---\n\n! x', false],
  ])('are separated by %j: %s', (separator, isSeparated) => {
    const keys = read(`a=1\n${separator}\nspring.config.activate.on-profile=dev\nb=2`, 'spring', 's/');
    expect(keys).toEqual({ [isSeparated ? 's/a' : 's,dev/a']: '1', 's,dev/b': '2' });
  });

  it.each([
    ['a=\\u0041\nb=C:\\users', '2: has \\u without four hexadecimal digits; write a backslash twice'],
    ['a=\\ud800', '1: has a lone surrogate (\\ud800 to \\udfff); write the whole character'],
  ])('are rejected in %j', (text, problem) => {
    expect(problems(text, 'properties')).toEqual([problem]);
  });
});

describe('a secret of several lines without quotes', () => {
  const line = 'QUJD'.repeat(16);

  it.each(['env', 'docker'] as const)('becomes no name, in the format %s', (format) => {
    for (const rest of ['aHVudGVyMg==', 'aHVudGVyMjI=', `${line}\naHVudGVyMg==`]) {
      const found = problems(`KEY=${line}\n${rest}\n`, format);
      expect(found).toEqual([
        expect.stringMatching(/^2: (?:may continue the base64|is not an assignment|has no value)/),
      ]);
    }
    expect(problems(`KEY=base64:${line}\naHVud_Vy-g==\n`, format)).toEqual([expect.stringContaining('may continue')]);
    expect(read(`KEY=${line}\nDB_USER=\n`, format)).toEqual({ KEY: line, DB_USER: '' });
    expect(read(`KEY=${line}\n\nNONE123=\n`, format)).toEqual({ KEY: line, NONE123: '' });
  });

  it('is not quoted by an error, if the file is secret', () => {
    for (const text of ['KEY=first\nhunter2=a#b\n', 'KEY=first\nhunter2=\nhunter2=\n']) {
      expect(() => parseKeys(text, 'f', 'env', '', true)).toThrow(/^f:\d: (?!.*hunter2)/);
    }
  });
});

describe('importing from other stores', () => {
  it('reads a Consul export, and skips its locks', () => {
    const items = [
      { key: 'web/', flags: 0, value: '' },
      { key: 'web/a', flags: 42, value: base64('1.10') },
      { key: 'web/lock', flags: 0, value: '' },
    ];
    const text = JSON.stringify(items, null, '\t').replace(/(web\/lock",\s+"flags": )0/, '$13304740253564472344');
    const { keys, notes } = parseKeys(text, 'f', 'yaml', '');
    expect(keys).toEqual([{ key: 'web/a', value: Buffer.from('1.10'), flags: 42 }]);
    expect(notes).toEqual([
      'left out 1 lock: processes hold them only in Consul',
      'left out 1 empty folder key: keys need no folder here',
    ]);
    expect(problems(text.replace(base64('1.10'), 'MS4xMA'))).toEqual(['10: [1].value: of web/a is not base64']);
  });

  it('reads a response of the Consul HTTP API', () => {
    const facts = { LockIndex: 0, CreateIndex: 5, ModifyIndex: 5 };
    const items = [
      { ...facts, Key: 'web/a', Flags: 42, Value: base64('x') },
      { ...facts, Key: 'web/b', Flags: 0, Value: null },
      { ...facts, Key: 'web/db/', Flags: 0, Value: null },
    ];
    expect(read(JSON.stringify(items))).toEqual({ 'web/a': 'x', 'web/b': '' });
  });

  it('reads an etcd export, including empty values', () => {
    const header = { cluster_id: 14841639068965178418n.toString(), revision: 5 };
    const kvs = [
      { key: base64('/web/a'), create_revision: 2, version: 1, value: base64('x'), lease: 77 },
      { key: base64('/web/b'), create_revision: 3, version: 1 },
    ];
    const { keys, notes } = parseKeys(JSON.stringify({ header, kvs, count: 2 }), 'f', 'yaml', '');
    expect(keys.map(({ key, value }) => [key, Buffer.from(value).toString()])).toEqual([
      ['/web/a', 'x'],
      ['/web/b', ''],
    ]);
    expect(notes).toEqual(['1 key had a lease in etcd; here they stay until they are deleted']);
    expect(problems(JSON.stringify({ header, kvs: kvs.slice(1) }))).toEqual([
      '1: kvs: has no values; export without --keys-only',
    ]);
    expect(problems(JSON.stringify({ header, kvs, more: true }))).toEqual([
      '1: more: says that keys are missing; export without --limit',
    ]);
  });
});

describe('keys in .env', () => {
  it('are parsed as all .env parsers agree', () => {
    const env = [
      '# settings',
      'PLAIN=a b  # comment',
      'export EMPTY=',
      'SPACED = x',
      `SINGLE='$HOME # \\n "x"' # comment`,
      'DOUBLE="a\\nb $5"',
      'LINES="one',
      'two"',
      'PATH_=C:\\new',
      'URL=postgres://u:p@h/db?x=1&y=2',
    ].join('\r\n');
    expect(read(env, 'env', 'web/')).toEqual({
      'web/PLAIN': 'a b',
      'web/EMPTY': '',
      'web/SPACED': 'x',
      'web/SINGLE': '$HOME # \\n "x"',
      'web/DOUBLE': 'a\nb $5',
      'web/LINES': 'one\ntwo',
      'web/PATH_': 'C:\\new',
      'web/URL': 'postgres://u:p@h/db?x=1&y=2',
    });
  });

  it.each([
    ['A=#fff', /"#", where the value ends for some programs/],
    ['A=x$HOME', /\$, which some programs replace/],
    ['A="x${B}"', /\$, which some programs replace/],
    ['A="C:\\temp"', /has a backslash, which programs read differently/],
    ['A="a\\\\b"', /has a backslash, which programs read differently/],
    ['A="a\\"b"', /has a backslash, which programs read differently/],
    ['A="\\$5"', /has a backslash, which programs read differently/],
    ['A="x" y', /has text after the closing "/],
    ['A="x', /has no other " at its end/],
    [`A='it\\'s'`, /has text after the closing '/],
    ['A=`x`', /has backticks/],
    ['A', /is not an assignment/],
    ['A: 1', /is not an assignment/],
    ['A=1\nA=2', /^2: A: A appears twice/],
  ])('are rejected in %j, with an unambiguous alternative', (env, problem) => {
    expect(problems(env, 'env').join('\n')).toMatch(problem);
  });

  it.each(['.env', 'x/.env', '.env.local', 'web.env', 'C:\\x\\.env'])('are expected in a file named %s', (file) => {
    expect(formatOf(file)).toBe('env');
    expect(formatOf(`${file}.yaml`.replace('.env.', 'env.'))).toBe('yaml');
  });
});

describe('an export', () => {
  const value = fc.oneof(
    fc.string({ unit: 'binary' }),
    fc.string({ unit: fc.constantFrom(...Array.from('a \n\r\t#\'"\\$:-“\u00a0')) }),
    fc.constantFrom('null', '~', 'true', '1.10', '2024-01-02', '<<', '*a', '{}', '---', '\ufeff', '\u2028', '\u0085'),
  );
  const entryOf = (key: string, text: string, secret = false, flags = 0, bytes?: Uint8Array): ConfigEntry => {
    const facts = { version: 1, createRevision: 1, modifyRevision: 1, identity: '', origin: '', timeMs: 0, reason: '' };
    const content = Buffer.from(bytes ?? text);
    return { key, text: content.toString(), value: content, secret, flags, deleted: false, ...facts };
  };

  it.each(['yaml', 'json'] as const)('in %s round-trips keys, values, secrets and flags', async (format) => {
    const key = fc.string({
      unit: fc.integer({ min: 33, max: 126 }).map((code) => String.fromCharCode(code)),
      minLength: 1,
    });
    const entries = fc.uniqueArray(fc.tuple(key, value, fc.boolean(), fc.maxSafeNat(), fc.option(fc.uint8Array())), {
      minLength: 1,
      selector: ([name]) => name,
    });
    await fc.assert(
      fc.property(entries, (given) => {
        const all = given.map(([name, text, secret, flags, bytes]) =>
          entryOf(`p/${name}`, text, secret, secret ? flags : 0, bytes ?? undefined),
        );
        const { keys } = parseKeys(textOf(Buffer.from(exportText(all, format, 'p/')), 'f'), 'f', format, 'p/');
        const facts = keys.map((each) => [
          each.key,
          Buffer.from(each.value).toString('hex'),
          each.secret === true,
          each.flags ?? 0,
        ]);
        const wanted = all.map((each) => [each.key, Buffer.from(each.value).toString('hex'), each.secret, each.flags]);
        expect(new Set(facts)).toEqual(new Set(wanted));
      }),
      { numRuns: cases(2_000) },
    );
  });

  it('in YAML has quotes around words that YAML 1.1 reads as true or false', () => {
    const all = ['no', 'On', 'y', 'nowhere'].map((text) => entryOf(text, text));
    expect(exportText(all, 'yaml', '')).toBe('"no": "no"\n"On": "On"\n"y": "y"\nnowhere: nowhere\n');
  });

  it("in .env round-trips, also through Node's parser", async () => {
    const isThere = (text: string): boolean => !text.includes('\0') && envValue(text) !== undefined;
    await fc.assert(
      fc.property(fc.array(value.filter(isThere), { minLength: 1 }), (values) => {
        const all = values.map((text, i) => entryOf(`web/K${i}`, text));
        const text = exportText(all, 'env', 'web/');
        expect(Object.values(read(text, 'env'))).toEqual(values);
        const seen = parseEnv(text);
        expect(values.map((_, i) => seen[`K${i}`])).toEqual(values);
      }),
      { numRuns: cases(2_000) },
    );
  });

  it.each(["it's$5", 'C:\\tmp\\', '\\\\host\\share', `"it's"`, 'a\r\nb'])(
    'in .env rejects %j, which programs would read differently',
    (text) => {
      expect(() => exportText([entryOf('A', text)], 'env', '')).toThrow(
        'A cannot be put in a .env file: parsers disagree',
      );
    },
  );

  it('for `docker run --env-file` round-trips', () => {
    const values = ['', ' a b=c #d "q" ', "'$HOME'", 'C:\\tmp\\', '#'];
    const all = values.map((text, i) => entryOf(`web/K${i}`, text));
    expect(Object.values(read(`# web\n\n${exportText(all, 'docker', 'web/')}`, 'docker'))).toEqual(values);
    expect(problems('A=1\r\nB\r\n', 'docker')).toEqual(['2: has no value; write NAME=value']);
  });

  it.each([
    ['a\nb', 'its value has more than one line'],
    ['a\r', 'its value has more than one line'],
    ['a'.repeat(65_534), 'a line has at most 65536 bytes'],
  ])('for `docker run --env-file` rejects what Docker cannot read', (text, why) => {
    const rejection = `A cannot be put in a file for \`docker run --env-file\`: ${why}`;
    expect(() => exportText([entryOf('A', text)], 'docker', '')).toThrow(rejection);
  });
});
