import type { ComponentChildren, VNode } from 'preact';
import { formatAge } from '../../base/text/duration.ts';
import { shortName } from '../../domain/service-target.ts';
import { linkOf, linkTo, linkWith } from '../data/links.ts';
import { causeLink, isOpen, nextStepOf, type Problem, type Report, severityOf, toneOf } from '../data/problems.ts';
import { counted, listText } from '../data/text.ts';
import { CopyButton } from './command.tsx';
import { Time } from './history.tsx';
import { Card } from './page.tsx';
import { ShortList } from './short-list.tsx';
import { SilenceActions } from './silences.tsx';
import { Badge, StatusIcon } from './status.tsx';

interface ProblemCardProps {
  readonly problems: readonly Problem[];
  readonly title?: string;
  readonly max?: number;
  readonly actions?: ComponentChildren;
  /** Adds the kind, and a link to each part of the subject. */
  readonly isDetailed?: boolean;
  /** Only the worst has its next step, so that more fit on the screen. The pages that they link to have the others. */
  readonly isBrief?: boolean;
}

/** After this many rows, advice is off the screen, so it is given again. */
const adviceEvery = 8;

/** Nothing without problems. */
export function ProblemCard({
  actions,
  isBrief,
  isDetailed = false,
  max = 3,
  problems,
  title = 'Problems',
}: ProblemCardProps) {
  if (problems.length === 0) return null;
  const steps = problems.map((each, i) => (isOpen(each) && !(isBrief && i > 0) ? each.next : ''));
  return (
    <Card title={title} actions={actions}>
      <ShortList max={max} empty="">
        {problems.map((each, i) => (
          <ProblemItem
            key={each.key || each.id}
            problem={each}
            next={nextStepOf(steps[i] ?? '', steps.slice(i - (i % adviceEvery), i))}
            isDetailed={isDetailed}
          />
        ))}
      </ShortList>
    </Card>
  );
}

interface ProblemItemProps {
  readonly problem: Problem;
  readonly next: readonly string[];
  readonly isDetailed: boolean;
}

function ProblemItem({ isDetailed, next, problem }: ProblemItemProps): VNode {
  const { changes, evidence, kind, silence, sinceMs, title } = problem;
  const tone = isOpen(problem) ? toneOf(problem) : 'neutral';
  const link = causeLink(problem);
  return (
    <li class="item problem" data-kind={kind} data-state={isOpen(problem) ? 'open' : 'ended'}>
      <span class={`emblem ${tone}`}>
        <StatusIcon tone={tone} />
      </span>
      <p>
        <span class="badges">
          <strong>{link === location.hash ? title : <a href={link}>{title}</a>}</strong>
          <span class="badges">
            <small title={`Since ${new Date(Number(sinceMs)).toLocaleString()}`}>{durationText(problem)}</small>
            <span class={`badge ${tone}`}>{severityOf(problem)}</span>
            {silence && <Badge tone="planned">silenced</Badge>}
          </span>
        </span>
        <small>{evidence}</small>
        {changes.length > 0 && (
          <small>
            <strong>Changes:</strong>
            {changes.map(({ text, timeMs }, i) => (
              <span key={text}>
                {i > 0 && ';'} {text} (<Time ms={Number(timeMs)} />)
              </span>
            ))}
          </small>
        )}
        <SilenceNote {...problem} />
        <NextStep parts={next} />
        {isDetailed && <Subject {...problem} />}
      </p>
      {isOpen(problem) && <SilenceActions problem={problem} />}
    </li>
  );
}

function SilenceNote({ affected, silence }: Problem): VNode | false {
  if (silence) {
    const until = new Date(Number(silence.untilMs)).toLocaleString([], { dateStyle: 'medium', timeStyle: 'short' });
    return (
      <small>
        <strong>Silenced</strong> by {silence.identity} until {until}
        {silence.reason && `: ${silence.reason}`}
      </small>
    );
  }
  const some = affected.filter(({ silenced }) => silenced).map(({ service }) => shortName(service));
  return (
    some.length > 0 && (
      <small>
        <strong>Silenced</strong> only for {listText(some)}
      </small>
    )
  );
}

function NextStep({ parts }: { readonly parts: readonly string[] }): VNode | false {
  return (
    parts.length > 0 && (
      <small>
        <strong>Next:</strong>{' '}
        {parts.map((part, i) =>
          i % 2 === 0 ? (
            part
          ) : (
            <span key={i} class="step">
              <code>{part}</code>
              {part.startsWith('rollcall ') && <CopyButton text={part} />}
            </span>
          ),
        )}
      </small>
    )
  );
}

function durationText(problem: Problem): string {
  const { endedMs, recurrences, sinceMs } = problem;
  const age = (fromMs: string, toMs = Date.now()): string => formatAge(Math.max(0, toMs - Number(fromMs)));
  const time = isOpen(problem)
    ? `for ${age(sinceMs)}`
    : `ended ${age(endedMs)} ago, after ${age(sinceMs, Number(endedMs))}`;
  return recurrences > 0 ? `${time}, came back ${counted(recurrences, 'time')}` : time;
}

function Subject({ kind, services, subject: { host, instance, member, namespace, service, zone } }: Problem) {
  return (
    <span class="badges subject">
      <Badge>{kind}</Badge>
      {member && <a href="#/members">member {member}</a>}
      {zone && <a href={linkWith('hosts', { zone })}>zone {zone}</a>}
      {host && <a href={linkOf('host', host)}>host {host}</a>}
      {instance && <a href={linkTo(namespace, service, instance)}>instance {instance}</a>}
      {services.map((target) => (
        <a key={target} href={linkOf('service', ...target.split('/'))}>
          {shortName(target)}
        </a>
      ))}
    </span>
  );
}

/** One badge for each kind, in the colour of its worst problem. */
export function KindBadges({ problems }: { readonly problems: readonly Problem[] }) {
  const worst = problems.filter((each, i) => problems.findIndex(({ kind }) => kind === each.kind) === i);
  return (
    <>
      {worst.map((each) => (
        <span key={each.kind} class={`badge kind ${toneOf(each)}`} title={each.title}>
          {each.kind}
        </span>
      ))}
    </>
  );
}

/** Says what the list of problems may lack. */
export function ListGaps({ report: { gaps } }: { readonly report: Report }) {
  if (gaps.length === 0) return null;
  return (
    <div class="note item fair">
      <StatusIcon tone="fair" />
      <p>
        <strong>Problems may be missing</strong>
        {gaps.map((gap, i) => (
          <small key={i}>{gap}</small>
        ))}
      </p>
    </div>
  );
}

/** In place of a list without open problems. */
export function NoProblems({ report: { isComplete } }: { readonly report: Report }) {
  const tone = isComplete ? 'good' : 'neutral';
  return (
    <Card title="Problems">
      <div class="item problem">
        <span class={`emblem ${tone}`}>
          <StatusIcon tone={tone} />
        </span>
        <p>
          <strong>{isComplete ? 'No problems' : 'Unknown'}</strong>
          <small>
            {isComplete ? 'The members find nothing wrong in what you may read.' : 'The list is incomplete.'}
          </small>
        </p>
      </div>
    </Card>
  );
}
