import { originOf } from '../base/instances/copy-marks.ts';
import { formatAge } from '../base/text/duration.ts';
import { coveredText } from '../format/callable-text.ts';
import { Change } from './drains.tsx';
import { History } from './history.tsx';
import { useCall } from './hooks.ts';
import {
  addressOf,
  checkFailureText,
  commandOf,
  type ExplainJson,
  type Instance,
  type InstanceJson,
  reasonsOf,
  type ReportJson,
  selectorOf,
} from './model.ts';
import { StatusIcon, Terminal, Title } from './parts.tsx';

interface InstanceViewProps {
  readonly names: { readonly namespace: string; readonly service: string; readonly id: string };
  readonly instances: readonly Instance[] | undefined;
}

/** Whether one instance can be called and why, and how to change that. */
export function InstanceView({ instances, names }: InstanceViewProps) {
  const { id, namespace, service } = names;
  const live = instances?.find((each) => each.id === id);
  const { again, value } = useCall<ExplainJson>('traffic/explain', names, live);
  const [report] = value?.instances ?? [];
  const drain = live?.json.condition?.drain;
  const selector = drain === undefined ? { id } : selectorOf(drain);
  const origin = originOf(live?.json.spec?.metadata ?? {});
  const isWide = !('id' in selector);
  return (
    <>
      <Title>{id}</Title>
      {instances !== undefined && live === undefined && (
        <p class="note bad">It is not registered any more. The history says who removed it, and why.</p>
      )}
      <div class="columns">
        <section aria-label="Instance">
          {live !== undefined && (
            <>
              <Verdict instance={live} />
              {origin !== undefined && (
                <p class="note">
                  It is a copy of {origin}. A drain here does not reach the callers there.{' '}
                  <a href="#/sync">See the sync</a>.
                </p>
              )}
              <Evidence json={live.json} report={report} />
              <section class="note" aria-label={drain === undefined ? 'Drain' : 'Undo'}>
                <h2>{drain === undefined ? 'Take it out' : 'Bring it back'}</h2>
                {drain === undefined && <p>It stays registered but gets no traffic until you undo the drain.</p>}
                {isWide && <p>This ends the drain of {coveredText(service, selector)}.</p>}
                <Change
                  key={drain === undefined}
                  names={names}
                  selector={selector}
                  isUndo={drain !== undefined}
                  onDone={again}
                />
              </section>
              <Facts json={live.json} />
            </>
          )}
        </section>
        <Terminal
          commands={[
            commandOf(['explain', service, '--id', id], namespace),
            commandOf(['history', service, '--id', id], namespace),
          ]}
        >
          <History names={names} revision={live} />
        </Terminal>
      </div>
    </>
  );
}

function Verdict({ instance }: { readonly instance: Instance }) {
  const reasons = reasonsOf(instance.json, Date.now());
  return (
    <div class={`note ${instance.isCallable ? 'good' : 'bad'}`} role="status">
      <p>
        <StatusIcon level={instance.isCallable ? 0 : 3} />
        <strong>{instance.isCallable ? 'It can be called.' : 'It cannot be called:'}</strong>
      </p>
      {reasons.length > 0 && (
        <ul>
          {reasons.map((reason) => (
            <li key={reason}>{reason}</li>
          ))}
        </ul>
      )}
    </div>
  );
}

/** Shows an instance's lease and check results. */
function Evidence({ json, report }: { readonly json: InstanceJson; readonly report: ReportJson | undefined }) {
  const { lease, checks = [] } = report ?? {};
  const isPersistent = Number(json.meta?.leaseId ?? 0) === 0;
  const renewed = lease && `renewed ${formatAge(Number(lease.ageMs))} ago, lives for ${formatAge(Number(lease.ttlMs))}`;
  return (
    <dl>
      <dt>Lease</dt>
      <dd>{isPersistent ? 'none: it stays until somebody deregisters it' : (renewed ?? 'not known')}</dd>
      <dt>Health check</dt>
      {checks.length === 0 && (
        <dd>{json.spec?.check === undefined ? 'none: the members do not check it' : 'no check yet'}</dd>
      )}
      {checks.map(({ ageMs, failure, member, refused }) => (
        <dd key={member}>
          {refused === ''
            ? `${checkFailureText(failure) ?? 'passes'}, ${formatAge(Number(ageMs))} ago by member ${member}`
            : `member ${member} does not check it: ${refused}`}
        </dd>
      ))}
    </dl>
  );
}

/** Shows an instance's registered fields. */
function Facts({ json: { spec = {} } }: { readonly json: InstanceJson }) {
  const { endpoints = [], locality, metadata = {}, tags = [], version = '', weight } = spec;
  const facts: readonly (readonly [string, string])[] = [
    ...endpoints.map((each) => [`Endpoint ${each.name}`, `${each.protocol}://${addressOf(each)}`] as const),
    ['Version', version],
    ['Zone', [locality?.region, locality?.zone].filter(Boolean).join(' / ')],
    ['Weight', `${weight ?? 100}`],
    ['Tags', tags.join(', ')],
    ...Object.entries(metadata),
  ];
  return (
    <section aria-label="As registered">
      <h2>As registered</h2>
      <dl>
        {facts
          .filter(([, value]) => value !== '')
          .map(([name, value]) => (
            <div key={name}>
              <dt>{name}</dt>
              <dd>{value}</dd>
            </div>
          ))}
      </dl>
    </section>
  );
}
