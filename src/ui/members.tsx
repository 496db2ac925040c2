import { formatAge } from '../base/text/duration.ts';
import type { Live } from './hooks.ts';
import { StatusIcon, Terminal, Title, ErrorNote } from './parts.tsx';

export interface StatusJson {
  readonly memberId: string;
  readonly leaderId: string;
  readonly revision: string;
  readonly fenced: boolean;
  readonly waitingFor: string;
  readonly version: string;
  readonly certificateExpiresMs: string;
  readonly diskFreeBytes: string;
  readonly members: readonly {
    readonly memberId: string;
    readonly peerAddress: string;
    readonly clientAddress: string;
    readonly reachable: boolean;
    readonly lastContactMs: string;
    readonly kind: string;
  }[];
}

interface Problem {
  readonly text: string;
  readonly next: string;
}

const diskFreeMin = 1024 ** 3;
const certificateMsMin = 14 * 86_400_000;

function problemsOf(status: StatusJson): readonly Problem[] {
  const { certificateExpiresMs, diskFreeBytes, fenced, leaderId, memberId, members, waitingFor } = status;
  const found: Problem[] = [];
  const add = (isTrue: boolean, text: string, next: string): void => {
    if (isTrue) found.push({ text, next });
  };
  add(leaderId === '', 'There is no leader: nothing can be written.', 'Start the members that do not answer.');
  for (const { memberId: id, reachable } of members) {
    add(!reachable, `Member ${id} does not answer.`, 'Start it again. If it is lost for good, replace it.');
  }
  add(fenced, `Member ${memberId} has diverged from the majority.`, 'Wait while it copies the state from the leader.');
  add(waitingFor !== '', `Member ${memberId} waits for ${waitingFor}.`, 'Start the members that do not answer.');
  const expiresMs = Number(certificateExpiresMs);
  const isOld = expiresMs > 0 && expiresMs < Date.now() + certificateMsMin;
  add(isOld, `The certificate of member ${memberId} expires soon.`, 'Renew it.');
  add(Number(diskFreeBytes) < diskFreeMin, `The disk of member ${memberId} is nearly full.`, 'Free some space.');
  return found;
}

/** The line at the bottom of each view. */
export function MembersLine({ trouble, value }: Live<StatusJson>) {
  if (trouble !== undefined) {
    return (
      <footer class="bad">
        <a href="#/members">
          <StatusIcon level={3} /> {trouble.message}
        </a>
      </footer>
    );
  }
  if (value === undefined) return <footer />;
  const [first, ...more] = problemsOf(value);
  const { leaderId, members } = value;
  const well = `${members.length === 1 ? 'The only member is' : `All ${members.length} members are`} healthy; ${leaderId} leads`;
  return (
    <footer class={first === undefined ? '' : 'bad'}>
      <a href="#/members">
        <StatusIcon level={first === undefined ? 0 : 3} />{' '}
        {first === undefined ? well : `${first.text}${more.length === 0 ? '' : ` And ${more.length} more.`}`}
      </a>
    </footer>
  );
}

/** The members, as the one that serves the page sees them. */
export function Members({ trouble, value }: Live<StatusJson>) {
  const problems = value === undefined ? [] : problemsOf(value);
  return (
    <main>
      <Title>Members</Title>
      {trouble !== undefined && <ErrorNote error={trouble} />}
      {problems.map(({ next, text }) => (
        <div key={text} class="note bad">
          <strong>{text}</strong>
          <p>{next}</p>
        </div>
      ))}
      <div class="columns">
        <section aria-label="Members">
          {value !== undefined && (
            <ul class="members">
              {value.members.map(({ clientAddress, kind, lastContactMs, memberId, peerAddress, reachable }) => (
                <li key={memberId} class="note">
                  <h2>
                    <StatusIcon level={reachable ? 0 : 3} /> {memberId}
                  </h2>
                  <p>
                    {memberId === value.leaderId ? 'leads' : kind.replace('MEMBER_KIND_', '').toLowerCase()}
                    {memberId === value.memberId && ', serves this page'}
                    {!reachable && `, silent for ${formatAge(Number(lastContactMs))}`}
                  </p>
                  <p class="quiet">
                    for clients {clientAddress || 'not known'}
                    <br />
                    for members {peerAddress}
                  </p>
                </li>
              ))}
            </ul>
          )}
        </section>
        <Terminal commands={['rollcall status', 'rollcall cluster status --wide']} />
      </div>
    </main>
  );
}
