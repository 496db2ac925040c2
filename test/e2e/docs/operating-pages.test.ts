// Does what the pages for operators say, and compares what the commands print. It runs what is in dist/.
import { expect, it } from 'vitest';
import { parse, stringify } from 'yaml';
import { memberConfigOf } from '../../../src/server/config/config.ts';
import { readText, repositoryPaths } from '../../kit/project/project.ts';
import { followPages } from './follow-pages.ts';
import { blocksOf, stepsOf } from '../../kit/support/docs/page-blocks.ts';
import { Reader } from '../../kit/support/docs/reader.ts';

const pathOf = (name: string): string => `docs/operating/${name}.md`;
const allPages = repositoryPaths().filter((path) => /^docs\/operating\/.*\.md$/.test(path));

/** Pages that need nothing, or say what to start. */
const standalone = [
  'cluster',
  'configuration',
  'tls',
  'access',
  'draining',
  'backup',
  'disaster',
  'containers',
  'kubernetes',
].map(pathOf);
/** These pages assume a running cluster with one service. */
const withCluster = ['metrics', 'several-clusters', 'troubleshooting', 'upgrades'].map(pathOf);
/**
 * By test/release/scripts/membership-page.test.ts under load, pages.test.ts, test/release/deployment/helm.test.ts and
 * test/integration/notify.
 */
const followedElsewhere = ['membership', 'undo', 'configuration-in-git', 'helm', 'notifications'].map(pathOf);
/** A configuration snippet, and a flag and variable that join.test.ts uses. No test runs a replica in Kubernetes. */
const partlyCovered = [pathOf('capacity'), pathOf('read-replicas')];
/** Its steps need a provider. test/release/login does the same with one. */
const withProvider = [pathOf('company-login')];
/** Its only block is output. incident.test.ts runs the command. */
const onlyOutput = [pathOf('problems')];

const installs = 'sudo apt install';
const release = 'release-pages.test.ts follows it with the files of a release';
const needsKubernetes = 'needs Kubernetes; no test runs it';

followPages(standalone, {
  [installs]: release,
  'set -a; . rollcall-cluster/clients/operator/client.env; set +a\nrollcall status': release,
  "rollcall certs client web --allow 'read": 'test/integration/server/production-cluster.test.ts runs it',
  'rollcall cluster recover': 'test/e2e/server/recover.test.ts reads this command from the page and runs it',
  'rollcall snapshot restore backup.rollcall --config': 'test/e2e/server/recover.test.ts does the same with this one',
  'rollcall serve --config b.yaml --join': 'test/e2e/server/recover-replaced.test.ts starts members with it',
  'export COMPOSE_FILE': 'needs Docker and lost volumes; no test runs it',
  'kubectl port-forward': needsKubernetes,
  'kubectl scale': needsKubernetes,
  'kubectl exec': needsKubernetes,
  'kubectl delete': needsKubernetes,
  'docker load': release,
  'docker compose': release,
  'docker run --rm': 'a fragment, not a complete command',
  'docker exec': 'the page advises against it',
  'sudo chown -R 1000:1000': release,
  'docker node update': release,
  'sed -i.bak': release,
  'for name in rollcall-a': release,
  'kubectl apply': release,
  'ROLLCALL_SERVER=rollcall-a-0': 'is no command; the pods of deploy.md use these addresses',
  '- targets:': 'is no command; test/unit/docs/kubernetes.test.ts compares the names',
});

it.concurrent('the pages that expect a cluster work with one', async () => {
  // The member connects to the remotes that a page names, so their host names must not reach it.
  const texts = withCluster.map((path) => readText(path).replaceAll(/\b[a-z][\w.-]*:740\d\b/g, '127.0.0.1:1'));
  const before = [
    'rollcall dev',
    'rollcall register web --id web-1 --endpoint main=http://127.0.0.1:1 --persistent',
    'rollcall init --members a=eu-a',
    'cp rollcall-cluster/a/members-ca.crt eu-ca.crt && cp eu-ca.crt us-ca.crt',
  ];
  const steps = texts
    .flatMap(blocksOf)
    .filter(({ language, text }) => language === '' && !text.startsWith(installs))
    .flatMap(({ text }) => stepsOf(text));
  expect(steps.length).toBeGreaterThan(10);
  const reader = await Reader.of(texts.join('\n'));
  try {
    for (const command of before) await reader.type({ command, output: undefined });
    for (const step of steps) await reader.type(step);
  } finally {
    await reader.leave();
  }
});

it('every page with a code block is tested, and no block is hidden by indentation', () => {
  const withBlocks = allPages.filter((path) => readText(path).includes('```'));
  expect(new Set(withBlocks)).toEqual(
    new Set([...standalone, ...withCluster, ...followedElsewhere, ...partlyCovered, ...withProvider, ...onlyOutput]),
  );
  expect(allPages.filter((path) => /^ +```/m.test(readText(path)))).toEqual([]);
});

it('a member accepts every configuration snippet in the pages', () => {
  const whole = parse(readText('cluster-configs/single.yaml')) as object;
  const parts = allPages
    // Its snippets are values of the chart.
    .filter((path) => path !== pathOf('helm'))
    .flatMap((path) => blocksOf(readText(path)))
    .filter(({ language }) => language === 'yaml')
    .map(({ text }) => parse(text) as object)
    .filter((part) => Object.keys(part).some((key) => key in whole));
  expect(parts.flatMap((part) => Object.keys(part)).toSorted()).toEqual([
    'audit',
    'auth',
    'auth',
    'backup',
    'dataDirectory',
    'initialMembers',
    'limits',
    'listen',
    'memberId',
    'storage',
  ]);
  for (const part of parts) {
    expect(() => memberConfigOf(stringify({ ...whole, ...part }), '/etc/rollcall/member.yaml', '/', {})).not.toThrow();
  }
});
