import { expect, it } from 'vitest';
import type { Problem, ProblemsListed } from '../../../src/client/types.ts';
import { AlertGroup, type GroupState } from '../../../src/notify/alert-group.ts';
import { type Filter, Observer } from '../../../src/notify/alerts.ts';
import { alertmanagerBody, notificationOf, slackBody } from '../../../src/notify/messages.ts';

const timing = { waitMs: 30_000, intervalMs: 300_000, repeatMs: 4 * 3_600_000 };
const startMs = 1e12;
const noMember = Object.assign(new Error('connection refused'), { reason: 'UNREACHABLE' });

function problem(kind: string, services: string, fields: Partial<Problem> = {}): Problem {
  const { severity = 'critical', silence } = fields;
  const names = services.split(' ').filter(Boolean);
  const affected = names.map((name) => ({ service: `default/${name}`, severity, silenced: Boolean(silence) }));
  const subject = { member: '', namespace: '', service: '', version: '', instance: '', host: '', zone: '', name: '' };
  const title = `${kind} ${services}`.trim();
  const counts = { sinceMs: startMs, endedMs: 0, recurrences: 0, instances: 0 };
  const texts = { id: title, key: title, kind, title, evidence: '', next: 'look' };
  return { ...texts, ...counts, severity, subject, affected, services: [], parts: [], ...fields };
}

/** A notifier with one target. `pass` returns its messages, as `STATE TITLE` for each problem. */
function notifier(filter: Filter = { targets: [], severity: 'warning' }) {
  let nowMs = startMs;
  let [group, observer] = [new AlertGroup(timing), new Observer(filter, nowMs)];
  let saved: GroupState | undefined;
  return {
    ended: (of: Problem): Problem => ({ ...of, endedMs: nowMs + 1 }),
    restart: () => ([group, observer] = [new AlertGroup(timing, saved), new Observer(filter, nowMs)]),
    pass: (seconds: number, problems: readonly Problem[] | Error, gaps: readonly string[] = []): string[] => {
      const messages: string[] = [];
      for (let passed = 0; passed < seconds; passed += 10) {
        nowMs += 10_000;
        const list = { problems, gaps, computedMs: nowMs, services: [], lostHosts: [] } as ProblemsListed;
        group.observe(observer.observe(problems instanceof Error ? problems : list, nowMs), nowMs);
        if (!group.isDue(nowMs)) continue;
        const message = notificationOf(group.alerts, 'prod', nowMs);
        if (message) messages.push(message.problems.map(({ state, title }) => `${state} ${title}`).join(', '));
        saved = group.sent(nowMs);
      }
      return messages;
    },
  };
}

const [web, zone] = [problem('service-down', 'web'), problem('instances-down', 'web cart')];

it('sends one message for problems that begin together, and one when they end', () => {
  const { ended, pass } = notifier();
  expect(pass(20, [web])).toEqual([]);
  expect(pass(600, [zone])).toEqual(['new instances-down web cart']);
  expect(pass(3_600, [ended(zone)])).toEqual(['resolved instances-down web cart']);
});

it('says nothing about a regrouping, a restart, or a problem that ends while the message waits', () => {
  const { ended, pass, restart } = notifier();
  pass(60, [zone]);
  const regrouped = [problem('calls-fail', 'web'), problem('mass-expiry', 'cart'), ended(zone)];
  expect(pass(600, regrouped)).toEqual([]);
  restart();
  expect(pass(20, [...regrouped, problem('calls-slow', 'db')])).toEqual([]);
  expect(pass(600, regrouped)).toEqual([]);
});

it('delays a warning by the interval, but not a critical problem, and repeats after four hours', () => {
  const { pass } = notifier();
  const slow = problem('calls-slow', 'db', { severity: 'warning' });
  expect(pass(40, [web])).toHaveLength(1);
  expect(pass(200, [web, slow])).toEqual([]);
  const all = [web, slow, problem('calls-fail', 'db')];
  expect(pass(40, all)).toEqual(['new calls-fail db, new calls-slow db, open service-down web']);
  expect(pass(4 * 3_600, all)).toEqual(['open service-down web, open calls-fail db, open calls-slow db']);
});

it('does not delay a warning after it has said that everything is resolved', () => {
  const { ended, pass } = notifier();
  pass(40, [web]);
  expect(pass(300, [ended(web)])).toEqual(['resolved service-down web']);
  expect(pass(40, [problem('instances-down', 'cart', { severity: 'warning' })])).toEqual(['new instances-down cart']);
});

it('reports within two minutes that no member responds, and resolves nothing else', () => {
  const { pass, restart } = notifier({ targets: ['default/w*'], severity: 'critical' });
  pass(40, [web]);
  expect(pass(70, noMember)).toEqual(['new no member responds, unconfirmed service-down web']);
  restart();
  expect(pass(3_600, noMember)).toEqual([]);
  // The members have restarted, and forgotten the problem.
  expect(pass(280, [])).toEqual(['unconfirmed service-down web, resolved no member responds']);
  expect(pass(600, [])).toEqual(['unlisted service-down web']);
});

it('reports gaps, and ends a problem during them only if a member has seen it end', () => {
  const { ended, pass } = notifier();
  const [db, earlier] = [problem('service-down', 'db'), ended(web)];
  pass(40, [web, db]);
  expect(pass(900, [earlier, ended(db)], ['services are not examined'])).toEqual([
    'new problems may be missing, unconfirmed service-down web, resolved service-down db',
  ]);
});

it('reports short outages that keep returning once, and their end once', () => {
  const { ended, pass } = notifier();
  const messages = [0, 1, 2, 3].flatMap((recurrences) => [
    ...pass(30, [{ ...web, recurrences }]),
    ...pass(160, [ended({ ...web, recurrences })]),
  ]);
  expect(messages).toEqual(['new service-down web']);
  expect(pass(600, [ended(web)])).toEqual(['resolved service-down web']);
});

it('does not call lost instances resolved when they leave the list by their age', () => {
  const { ended, pass } = notifier();
  pass(900, [zone]);
  expect(pass(900, [{ ...ended(zone), agedOut: true }])).toEqual(['unlisted instances-down web cart']);
});

it('does not call a problem new when it falls to a warning', () => {
  const { pass } = notifier();
  pass(40, [web]);
  expect(pass(600, [problem('instances-down', 'web', { severity: 'warning' })])).toEqual(['open instances-down web']);
});

it('leaves the gap of a silent member to its own problem', () => {
  expect(notifier().pass(900, [problem('silent', '')], ['member c did not respond'])).toEqual(['new silent']);
});

it('ends a forgotten problem beside a silent member, under the title that it was sent with', () => {
  const { pass } = notifier();
  pass(40, [web]);
  pass(10, [{ ...web, title: 'later' }]);
  expect(pass(900, [problem('silent', '')], ['member c did not respond'])).toEqual([
    'new silent, unconfirmed service-down web',
    'open silent, unlisted service-down web',
  ]);
});

it('resolves a problem that was only a warning at its end', () => {
  const { ended, pass } = notifier();
  const rest = problem('instances-down', 'web', { severity: 'warning' });
  pass(40, [web]);
  expect([...pass(60, [rest]), ...pass(600, [ended(rest)])]).toEqual(['resolved service-down web']);
});

it('resolves a problem whose end another problem hides', () => {
  const [group, observer] = [new AlertGroup(timing), new Observer({ targets: [], severity: 'warning' }, startMs)];
  const look = (nowMs: number, fields: Partial<ProblemsListed>): void => {
    const list = { problems: [], gaps: [], computedMs: nowMs, services: [], lostHosts: [], ...fields };
    group.observe(observer.observe(list, nowMs), nowMs);
  };
  look(startMs, { problems: [web] });
  group.sent(startMs);
  look(startMs + 60_000, { ends: [{ service: 'default/web', kind: 'instances-down', endedMs: startMs + 1 }] });
  expect(group.alerts).toMatchObject([{ state: 'resolved' }]);
});

it('filters by service and severity, and says when a problem is no longer critical', () => {
  const { pass } = notifier({ targets: ['default/cart'], severity: 'critical' });
  expect(
    pass(600, [web, problem('no-leader', ''), { ...problem('calls-slow', 'cart', { severity: 'warning' }) }]),
  ).toEqual([]);
  expect(pass(600, [zone])).toEqual(['new instances-down web cart']);
  expect(pass(600, [problem('instances-down', 'cart', { severity: 'warning' })])).toEqual([
    'lowered instances-down web cart',
  ]);
});

it('is quiet during a silence, and speaks when that ends', () => {
  const { pass } = notifier();
  const silenced = problem('service-down', 'web', { silence: { key: '', untilMs: 0, reason: '', identity: '' } });
  pass(40, [web]);
  expect(pass(600, [silenced])).toEqual([]);
  expect(pass(40, [web])).toEqual(['new service-down web']);
  expect(pass(5 * 3_600, [silenced])).toEqual([]);
});

it('does not take a silence for an improvement', () => {
  const { pass } = notifier({ targets: [], severity: 'critical' });
  const down = problem('instances-down', 'web', { severity: 'warning' });
  const silence = { key: '', untilMs: 0, reason: '', identity: '' };
  expect(pass(40, [problem('calls-fail', 'web'), down])).toEqual(['new calls-fail web']);
  expect(pass(600, [problem('calls-fail', 'web', { silence }), down])).toEqual([]);
});

it('reads the services of members before 0.3.0', () => {
  const old = { ...web, affected: [], services: ['default/web'] };
  expect(notifier({ targets: ['default/web'], severity: 'warning' }).pass(40, [old])).toEqual(['new service-down web']);
});

it('keeps text as text, and a message short', () => {
  const title = '<!channel> & @here <https://example.com|pay>\n\u001b[2J';
  const alerts = Array.from({ length: 500 }, (_, i) => ({
    ...({ service: `default/s${i}`, topic: 'failed', severity: 'critical', state: 'open' } as const),
    seenMs: 0,
    problem: { ...web, id: `${i}`, title, changes: [] },
  }));
  const message = notificationOf(alerts, 'prod', startMs);
  expect(message?.text).toMatch(/and 4\d\d more/);
  expect(message?.text.length).toBeLessThan(4_000);
  expect(JSON.stringify(message && slackBody(message))).not.toMatch(/[<>]|& |@here|u001b/);
  expect(JSON.stringify(alertmanagerBody(alerts, 'prod', startMs))).not.toMatch(/<!|<h|@here/);
});

it('lets Alertmanager wait for a whole group, and ends the alert of a former severity there', () => {
  const nowMs = startMs + 600_000;
  const alert = { service: 'default/web', topic: 'failed', severity: 'critical', state: 'open', seenMs: 0 } as const;
  const raised = { ...alert, problem: { ...web, changes: [] }, told: { title: '', severity: 'warning' } } as const;
  expect(alertmanagerBody([raised], 'prod', nowMs)).toMatchObject([
    { labels: { severity: 'warning' }, annotations: { state: 'replaced' } },
    { labels: { severity: 'critical' }, startsAt: new Date(nowMs).toISOString() },
  ]);
});
