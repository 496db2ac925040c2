import { expect, it } from 'vitest';
import { hostHealth, serviceHealth, zoneHealth } from '../../../src/ui/data/health.ts';
import {
  causeLink,
  nextStepOf,
  type ProblemsJson,
  problemsOfInstance,
  reportOf,
  summaryOf,
} from '../../../src/ui/data/problems.ts';
import { listOf, problemOf } from '../../kit/support/ui/problem-list.ts';

const web = { namespace: 'default', service: 'web' };
const counts = { registered: 2, callable: 2, failing: 0, drained: 0 };
const service = { ...web, ...counts, degraded: false, versions: [], failures: [] };
const host = { host: 'h1', zone: 'a', services: 1, ...counts };
const fresh = (parts: Partial<ProblemsJson>) => reportOf(listOf(parts), undefined, 0);

it.each([
  ['has not arrived', reportOf(undefined, undefined, 0)],
  ['has a gap', fresh({ gaps: ['member b did not respond'] })],
  ['is denied', reportOf(undefined, new Error('denied'), 0)],
  ['cannot be read again', reportOf(listOf({}), new Error('no response'), 0)],
  ['is outdated', reportOf(listOf({}), undefined, 60_000)],
])('calls nothing healthy if the list %s', (_, report) => {
  expect(summaryOf(report)).toBe('Health is unknown');
  expect(serviceHealth([service], [], report)).toMatchObject([{ isHealthy: false, tone: 'neutral' }]);
  expect(hostHealth([host], report)).toMatchObject([{ tone: 'neutral' }]);
});

it('counts neither notices nor ended problems', () => {
  const ended = problemOf('silent', {}, { endedMs: '2' });
  const notice = problemOf('calls-slow', web, { severity: 'PROBLEM_SEVERITY_NOTICE' });
  expect(summaryOf(fresh({ problems: [ended] }))).toBe('Everything is healthy');
  expect(summaryOf(fresh({ problems: [notice, ended] }))).toBe('No problems, 1 notice');
  expect(summaryOf(fresh({ problems: [problemOf('silent'), ended], gaps: ['b'] }))).toBe('At least 1 problem');
});

it('takes the health of services from the list, also of one that is no longer registered', () => {
  const services = [{ ...web, service: 'gone', severity: 'PROBLEM_SEVERITY_CRITICAL', kinds: ['mass-expiry'] }];
  const failing = { ...service, service: 'unlisted', callable: 1, failing: 1 };
  expect(serviceHealth([service, failing], [], fresh({ services }))).toMatchObject([
    { service: 'gone', tone: 'bad', hasProblem: true },
    { service: 'web', tone: 'good', isHealthy: true },
    { service: 'unlisted', tone: 'neutral', hasProblem: false, isHealthy: false },
  ]);
});

it('keeps hosts and zones whose instances have expired', () => {
  const loss = (name: string, zone: string) => ({ host: name, zone, instances: 1, sinceMs: '1' });
  const report = fresh({ lostHosts: [loss('h1', 'a'), loss('h2', 'b'), loss('h3', 'b')] });
  expect(hostHealth([host], report).map(({ tone }) => tone)).toEqual(['fair', 'bad', 'bad']);
  expect(zoneHealth([{ zone: 'a', hosts: 1, ...counts }], report)).toMatchObject([
    { zone: 'a', registered: 2, lost: 1 },
    { zone: 'b', registered: 0, lost: 2 },
  ]);
});

it('marks an instance with its own problems, and those of the calls to its version', () => {
  const own = [
    problemOf('instances-slow', { ...web, instance: 'a' }),
    problemOf('calls-fail', { ...web, version: 'v2' }),
    problemOf('instances-slow', web, {
      parts: ['a', 'b'].map((instance) => problemOf('', { ...web, instance }).subject),
    }),
  ];
  const others = [
    problemOf('instances-down', { ...web, version: 'v2' }),
    problemOf('calls-fail', { ...web, version: 'v1' }),
    problemOf('instances-slow', { ...web, namespace: 'other', instance: 'a' }),
  ];
  expect(problemsOfInstance([...own, ...others], { ...web, id: 'a', version: 'v2' }, undefined)).toEqual(own);
});

it.each([
  [undefined, []],
  [{ calls: 9, errors: 0 }, ['calls-slow']],
  [{ calls: 9, errors: 1 }, ['calls-fail', 'calls-slow']],
])('marks an instance with the figures %j with %j of its service', (figures, kinds) => {
  const problems = ['calls-fail', 'calls-slow'].map((kind) => problemOf(kind, web));
  const own = problemsOfInstance(problems, { ...web, id: 'a', version: 'v2' }, figures);
  expect(own.map(({ kind }) => kind)).toEqual(kinds);
});

it.each([
  ['instances-slow', { ...web, host: 'h', zone: 'a' }, '#/service/default/web'],
  ['instances-down', { host: 'h/1', zone: 'a' }, '#/host/h%2F1'],
  ['instances-down', { zone: 'a&b' }, '#/hosts?zone=a%26b'],
  ['release-forgotten', { name: 'shop/web/app.yaml/.next' }, '#/configuration/shop/web%2Fapp.yaml'],
  ['sync-stopped', { name: 'rollcall-sync/old' }, '#/sync'],
  ['remote', { name: 'eu', member: 'a' }, '#/cluster/eu'],
  ['credential-expires', { name: 'token:ci' }, '#/access'],
  ['of-a-later-version', {}, '#/members'],
])('links %s of %j', (kind, subject, link) => {
  expect(causeLink(problemOf(kind, subject))).toBe(link);
});

it('gives the same advice once, and then only its commands', () => {
  const above = ['repair it; see `rollcall explain a`'];
  expect(nextStepOf('repair it; see `rollcall explain a`', above)).toEqual([]);
  expect(nextStepOf('repair it; see `rollcall explain b`', above)).toEqual(['as above, with ', 'rollcall explain b']);
  expect(nextStepOf('see `rollcall map b`', above)).toEqual(['see ', 'rollcall map b', '']);
});
