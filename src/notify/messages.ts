// What each kind of target gets.
import { groupBy } from '../base/group-by.ts';
import { formatAge } from '../base/text/duration.ts';
import { printable } from '../base/text/printable.ts';
import { counted, listText } from '../base/text/quantities.ts';
import { shortName } from '../domain/service-target.ts';
import { isFiring, isNew, isNews, titleOf, type TrackedAlert } from './alert-group.ts';
import { type Severity, type Summary } from './alerts.ts';

const headings = {
  new: 'new',
  open: 'still open',
  unconfirmed: 'not confirmed',
  resolved: 'resolved',
  lowered: 'no longer critical',
  unlisted: 'no longer listed',
} as const;

interface NotifiedProblem extends Summary {
  readonly state: keyof typeof headings;
  readonly severity: Severity;
  readonly services: readonly string[];
}

export interface Notification {
  readonly cluster: string;
  readonly title: string;
  readonly text: string;
  readonly problems: readonly NotifiedProblem[];
}

/** Slack splits a longer message. */
const textLengthMax = 3_500;
const problemLengthMax = 1_200;
/** Alertmanager keeps an alert this long without news, which covers a restart of the notifier. */
const alertKeptMs = 15 * 60_000;
/** Alertmanager ignores an end that its own clock has not reached. */
const skewMs = 30_000;

/** Undefined: there is nothing to say. */
export function notificationOf(
  alerts: readonly TrackedAlert[],
  cluster: string,
  nowMs: number,
): Notification | undefined {
  const shown = alerts
    .filter((each) => isFiring(each) || isNews(each))
    .map((each) => ({
      ...each,
      ...(isNew(each) && { state: 'open' as const }),
      problem: { ...each.problem, title: titleOf(each) },
    }));
  const order = Object.keys(headings);
  const problems = Array.from(
    groupBy(shown, ({ problem, state }) => `${state} ${state === 'open' ? problem.id : problem.title}`).values(),
    problemOf,
  ).sort((a, b) => order.indexOf(a.state) - order.indexOf(b.state) || a.severity.localeCompare(b.severity));
  if (problems.length === 0) return undefined;
  const counts = Array.from(groupBy(problems, ({ state }) => state).values(), (own, i) => {
    return `${i === 0 ? counted(own.length, 'problem') : own.length} ${headings[own[0].state]}`;
  });
  const title = printable(`Rollcall ${cluster}: ${counts.join(', ')}`);
  let length = 0;
  const parts = problems
    .map((each) => textOf(each, nowMs))
    .filter((text) => (length += text.length + 2) <= textLengthMax);
  const more =
    parts.length < problems.length ? [`and ${problems.length - parts.length} more; see \`rollcall problems\``] : [];
  return { cluster, title, text: [...parts, ...more].join('\n\n'), problems };
}

function problemOf(own: readonly [TrackedAlert, ...TrackedAlert[]]): NotifiedProblem {
  const [{ problem, state }] = own;
  return {
    state: own.some(isNew) ? 'new' : (state as NotifiedProblem['state']),
    severity: own.some((each) => severityOf(each) === 'critical') ? 'critical' : 'warning',
    services: [...new Set(own.map(({ service }) => service))].filter(Boolean).sort(),
    ...problem,
  };
}

/** An alert ends with the severity that was sent. */
function severityOf(alert: TrackedAlert): Severity {
  return (isFiring(alert) ? alert : (alert.told ?? alert)).severity;
}

function textOf(problem: NotifiedProblem, nowMs: number): string {
  const { changes, evidence, next, recurrences, services, severity, sinceMs, state, title } = problem;
  // Only some services of a problem may have recovered.
  const scope = services.length > 0 && !services.every((each) => title.includes(shortName(each)));
  const lines =
    state === 'new' || state === 'open'
      ? [
          `${severity}: ${title} (for ${formatAge(Math.max(0, nowMs - sinceMs))}${recurrences > 0 ? `, ${recurrences + 1} times` : ''})`,
          evidence,
          ...changes.map((change) => `change: ${change}`),
          `next: ${next}`,
        ]
      : [`${headings[state]}: ${title}`, scope ? `for ${listText(services.map(shortName))}` : ''];
  return lines
    .filter(Boolean)
    .map(printable)
    .join('\n')
    .slice(0, problemLengthMax)
    .replace(/\p{Cs}/gu, '');
}

/** Slack reads mentions and links only between `<` and `>`. Other chats with its format also read `@channel`. */
export function slackBody({ text, title }: Notification): object {
  const plain = `${title}\n\n${text}`
    .replaceAll('&', '&amp;')
    .replaceAll('<', '&lt;')
    .replaceAll('>', '&gt;')
    .replace(/@(?=(?:channel|here|everyone|all)\b)/gi, '@\u2060');
  return { text: plain, mrkdwn: false, unfurl_links: false, unfurl_media: false };
}

/** The labels identify an alert, so they have nothing that a regrouping changes. */
export function alertmanagerBody(alerts: readonly TrackedAlert[], cluster: string, nowMs: number): object[] {
  // A new severity is another alert there, so the former one ends.
  const former = alerts
    .filter((each) => isFiring(each) && each.told !== undefined && isNews(each))
    .map((each): TrackedAlert => ({ ...each, state: 'unlisted' }));
  return [...former, ...alerts].map((alert, i) => {
    const { problem, service: target, topic } = alert;
    const state = i < former.length ? 'replaced' : alert.state;
    const severity = severityOf(alert);
    const { changes, evidence, kind, next, sinceMs, title } = problem;
    const [namespace, service] = target.split('/');
    const description = [evidence, ...changes.map((change) => `change: ${change}`), `next: ${next}`];
    return {
      labels: { alertname: 'Rollcall', cluster, severity, topic, ...(service !== undefined && { namespace, service }) },
      annotations: {
        summary: withoutMarkup(title),
        description: withoutMarkup(description.filter(Boolean).join('\n')),
        kind,
        state,
      },
      // For an earlier start, it would skip its `group_wait`, and send the first alerts of this request on their own.
      startsAt: new Date(isFiring(alert) && isNews(alert) ? nowMs : Math.min(sinceMs, nowMs - skewMs)).toISOString(),
      endsAt: new Date(isFiring(alert) ? nowMs + alertKeptMs : nowMs - skewMs).toISOString(),
    };
  });
}

/** Alertmanager passes annotations on to chats without escaping them. */
function withoutMarkup(text: string): string {
  return text.replace(/<(?=\S)|@(?=(?:channel|here|everyone|all)\b)/gi, '$&\u2060');
}
