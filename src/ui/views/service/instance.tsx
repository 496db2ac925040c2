import type { ComponentChildren } from 'preact';
import { originOf } from '../../../domain/instances/copy-marks.ts';
import { checkLimits } from '../../../domain/limits/check-limits.ts';
import { formatAge } from '../../../base/text/duration.ts';
import { Action, ChangeForm, useFixed } from '../../components/action.tsx';
import { DrainList } from '../../components/drains.tsx';
import { History } from '../../components/history.tsx';
import { instanceStates } from '../../components/instance-table.tsx';
import { Card, Facts, Page } from '../../components/page.tsx';
import { ListGaps, ProblemCard } from '../../components/problems.tsx';
import { Badge, StatusIcon } from '../../components/status.tsx';
import { call, stale } from '../../data/api.ts';
import { useCall, useInstances } from '../../data/hooks.ts';
import { isWebUrl, linkOf, linkTo } from '../../data/links.ts';
import {
  addressOf,
  checkFailureText,
  type CheckJson,
  commandOf,
  type EndpointJson,
  type ExplainJson,
  type Instance,
  nameOf,
  type Names,
  reasonsOf,
  type ReportJson,
  selectorOf,
  targetOf,
  wordOf,
} from '../../data/model.ts';
import { namedBy } from '../../data/problems.ts';
import { useMay } from '../../data/permissions.ts';
import { usePolledReport } from '../../data/report.ts';
import { covers, ServiceDrain } from './service-drain.tsx';

/** Whether one instance is healthy, with the present evidence. */
export function InstanceView({ id, names }: { readonly names: Names; readonly id: string }) {
  const { namespace, service } = names;
  const live = useInstances(namespace, service);
  const { value: instances = [] } = live;
  const instance = instances.find((each) => each.id === id);
  const { value } = useCall<ExplainJson>('traffic/explain', { id, ...names, ...stale }, { everyMs: 2_000 });
  const drains = (value?.drains ?? []).filter((drain) => instance && covers(selectorOf(drain), instance));
  const origin = originOf(instance?.json.spec?.metadata ?? {});
  const [mayOperate, mayRegister] = [useMay('OPERATE', [targetOf(names)]), useMay('REGISTER', [targetOf(names)])];
  const actions = (
    <>
      <Action label="Drain" title={`Drain ${id}`} isOffered={mayOperate && !!instance && instance.state !== 'drained'}>
        <ServiceDrain names={names} instances={instances} id={id} />
      </Action>
      {instance && (
        <Action
          label="Deregister"
          title={`Deregister ${id}`}
          isOffered={mayRegister && isPersistent(instance) && !origin}
        >
          <DeregisterForm instance={instance} instances={instances} />
        </Action>
      )}
    </>
  );
  return (
    <Page
      title={id}
      path={[
        ['Services', '#/services'],
        [nameOf(names), linkTo(namespace, service)],
      ]}
      actions={actions}
      live={live}
      commands={['explain', 'history'].map((command) => commandOf([command, service, '--id', id], namespace))}
    >
      <InstanceHealth names={names} id={id} instance={instance} />
      {origin !== undefined && (
        <p class="note">
          It is a copy of {origin}. A drain here does not reach the callers there. <a href="#/sync">See the sync</a>.
        </p>
      )}
      {drains.length > 0 && (
        <Card title="Drains">
          <DrainList drains={drains.map((drain) => ({ drain, ...names }))} />
        </Card>
      )}
      <div class="columns">
        {instance && (
          <div class="stack">
            <Evidence instance={instance} report={value?.instances[0]} />
            <Registration {...instance} />
          </div>
        )}
        <History names={{ id, ...names }} revision={instance ?? 'removed'} />
      </div>
    </Page>
  );
}

interface InstanceHealthProps {
  readonly names: Names;
  readonly id: string;
  readonly instance: Instance | undefined;
}

function InstanceHealth({ id, instance, names }: InstanceHealthProps) {
  const report = usePolledReport(names);
  const own = report.open.filter((each) => namedBy(each, 'instance').includes(id));
  const shared = report.open.filter((each) => each.subject.instance === '' && !own.includes(each));
  return (
    <>
      {instance ? (
        <Verdict instance={instance} isInDoubt={!report.isComplete || own.length + shared.length > 0} />
      ) : (
        <p class="note bad">It is not registered. The history shows who removed it, and why.</p>
      )}
      <ListGaps report={report} />
      <ProblemCard problems={own} />
      <ProblemCard title={`Problems of ${nameOf(names)}`} problems={shared} />
    </>
  );
}

function isPersistent({ json }: Instance): boolean {
  return Number(json.meta?.leaseId ?? 0) === 0;
}

function Verdict({
  instance: { isCallable, json, state },
  isInDoubt,
}: {
  readonly instance: Instance;
  readonly isInDoubt: boolean;
}) {
  const { label } = instanceStates[state];
  const tone = isCallable && isInDoubt ? 'neutral' : instanceStates[state].tone;
  return (
    <div class={`note item ${tone}`}>
      <StatusIcon tone={tone} />
      <p>
        <strong role="status">{label}</strong>
        {reasonsOf(json, Date.now()).map((reason, i) => (
          <small key={i}>{reason}</small>
        ))}
      </p>
    </div>
  );
}

function Evidence({ instance, report }: { readonly instance: Instance; readonly report: ReportJson | undefined }) {
  const { check, endpoints = [], moreChecks = [] } = instance.json.spec ?? {};
  const { checks = [], lease } = report ?? {};
  const definitions = check ? [check, ...moreChecks].map((each) => definitionText(each, endpoints)) : ['none'];
  const renewed = lease && `renewed ${formatAge(Number(lease.ageMs))} ago, lives for ${formatAge(Number(lease.ttlMs))}`;
  return (
    <Card title="Health">
      <Facts
        facts={[
          ...definitions.map((text) => ['Check', text] as const),
          ...checks.map((each) => ['Last result', resultText(each)] as const),
          ['Lease', isPersistent(instance) ? 'none: it stays until it is deregistered' : (renewed ?? 'unknown')],
        ]}
      />
    </Card>
  );
}

function definitionText(check: CheckJson, endpoints: readonly EndpointJson[]): string {
  const kind = wordOf(check.kind, 'CHECK_KIND_');
  if (kind === 'ttl')
    return `TTL: the service must report every ${(check.intervalMs || checkLimits.silenceMsDefault) / 1_000}s`;
  const endpoint = endpoints.find(({ name }) => !check.endpoint || name === check.endpoint);
  const address = addressOf({ ...endpoint, port: check.port || endpoint?.port || 0 });
  const targets: Readonly<Record<string, string>> = {
    http: `${check.method || 'GET'} ${check.tls ? 'https' : 'http'}://${address}${check.path || '/'}`,
    grpc: `gRPC health of ${check.grpcService || 'the server'} at ${address}`,
    tcp: `TCP connection to ${address}`,
  };
  const intervalMs = check.intervalMs || checkLimits.intervalMsDefault;
  const timeoutMs = Math.min(check.timeoutMs || checkLimits.timeoutMsDefault, intervalMs);
  return `${targets[kind] ?? `Any response from ${address}`} every ${intervalMs / 1_000}s, timeout ${timeoutMs / 1_000}s`;
}

function resultText({ ageMs, failure, httpStatus, member, refused }: ReportJson['checks'][number]): string {
  if (refused !== '') return `member ${member} does not check it: ${refused}`;
  const result = httpStatus > 0 ? `HTTP status ${httpStatus}` : (checkFailureText(failure) ?? 'passed');
  return `${result}, ${formatAge(Number(ageMs))} ago by member ${member}`;
}

function Registration({ host, json: { spec = {} } }: Instance) {
  const { endpoints = [], locality, metadata = {}, tags = [], version, weight = 100 } = spec;
  return (
    <>
      <Card title="Registration">
        <Facts
          facts={[
            ...endpoints.map((each) => [`Endpoint ${each.name}`, `${each.protocol}://${addressOf(each)}`] as const),
            [
              'Host',
              <a key="host" href={linkOf('host', host)}>
                {host}
              </a>,
            ],
            ['Version', version],
            ['Zone', [locality?.region, locality?.zone].filter(Boolean).join(' / ')],
            ['Weight', `${weight}`],
            [
              'Tags',
              tags.length > 0 && (
                <span class="badges">
                  {tags.map((tag) => (
                    <Badge key={tag}>{tag}</Badge>
                  ))}
                </span>
              ),
            ],
          ]}
        />
      </Card>
      {Object.keys(metadata).length > 0 && (
        <Card title="Metadata">
          <Facts
            facts={Object.entries(metadata).map(([key, text]) => [key, <MetadataValue key={key} text={text} />])}
          />
        </Card>
      )}
    </>
  );
}

function DeregisterForm({
  instance,
  instances,
}: {
  readonly instance: Instance;
  readonly instances: readonly Instance[];
}) {
  const { id, json, namespace, service } = useFixed(instance);
  const remaining = instances.filter((each) => each.isCallable && each.id !== id).length;
  const request = { key: { namespace, service, id }, incarnation: json.meta?.incarnation };
  return (
    <ChangeForm
      submit="Deregister"
      isDangerous
      warning={remaining === 0 ? `No healthy instance of ${service} remains` : undefined}
      words={['deregister', service, '--id', id]}
      namespace={namespace}
      onSubmit={async (reason) => {
        await call('registry/deregister', { reason, ...request });
      }}
    >
      <p>
        This removes the instance, and leaves {remaining} healthy. <code>rollcall undo</code> can restore it.
      </p>
    </ChangeForm>
  );
}

function MetadataValue({ text }: { readonly text: string }): ComponentChildren {
  if (!isWebUrl(text)) return text || '–';
  return (
    <a href={text} target="_blank" rel="noopener noreferrer">
      {text}
    </a>
  );
}
