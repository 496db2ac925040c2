import {
  ageText,
  type DirectionStatus,
  statusIn,
  syncNamespace,
  type SyncStatus,
  waitingText,
  directionText,
} from '../format/sync-status.ts';
import { useCall, useTicks } from './hooks.ts';
import { type ConfigJson, valueOf } from './model.ts';
import { Command, StatusIcon, Terminal, Title, ErrorNote } from './parts.tsx';
import { linkTo } from './route.ts';
import { counted } from './services.tsx';

const everyMs = 2_000;

interface LockJson {
  readonly name: string;
  readonly holder: { readonly reason: string };
  readonly waiting: number;
}

/** Shows the status of each sync with another registry. */
export function Syncs() {
  const ticks = useTicks(everyMs);
  const asked = { namespace: syncNamespace };
  const keys = useCall<{ readonly entries: readonly ConfigJson[] }>('config/list', asked, ticks);
  const locks = useCall<{ readonly locks: readonly LockJson[] }>('locks/list', asked, ticks);
  const trouble = keys.trouble ?? locks.trouble;
  const syncs = locks.value && keys.value?.entries.flatMap((entry) => statusIn(entry.key, valueOf(entry) ?? '') ?? []);
  return (
    <main>
      <Title>Sync</Title>
      {trouble !== undefined && <ErrorNote error={trouble} />}
      {syncs === undefined && trouble === undefined && <p class="quiet">Loading…</p>}
      {syncs?.length === 0 && (
        <div class="note">
          <h2>Nothing is copied from or to another registry</h2>
          <p>A sync keeps services in step with Consul, Kubernetes, Eureka, Nacos, ZooKeeper or etcd:</p>
          <Command text="rollcall sync --config sync.yaml" />
        </div>
      )}
      {syncs !== undefined && syncs.length > 0 && (
        <div class="columns">
          <section aria-label="Registries">
            {syncs.map((sync) => (
              <Sync key={sync.name} sync={sync} lock={locks.value?.locks.find(({ name }) => name === sync.name)} />
            ))}
          </section>
          <Terminal commands={['rollcall sync status']} />
        </div>
      )}
    </main>
  );
}

function Sync({ lock, sync }: { readonly sync: SyncStatus; readonly lock: LockJson | undefined }) {
  const { directions, kind, name, url } = sync;
  const isOld = lock === undefined || directions.some(({ problem }) => problem !== '');
  const hasNotes = directions.some(({ leftOut, waiting }) => leftOut + waiting.length > 0);
  const standby = lock?.waiting ? `; ${lock.waiting} more ${lock.waiting === 1 ? 'waits' : 'wait'}` : '';
  return (
    <section class="note sync" aria-label={name}>
      <h2>
        <StatusIcon level={isOld ? 3 : Number(hasNotes)} /> {name}
      </h2>
      <p class="quiet">
        {kind} at {url}
      </p>
      <p>{lock ? `It runs on ${lock.holder.reason}${standby}.` : 'No process is running it. Start the sync again.'}</p>
      {directions.map((status) => (
        <Way key={status.direction} sync={sync} status={status} isRunning={lock !== undefined} />
      ))}
    </section>
  );
}

interface WayProps {
  readonly sync: SyncStatus;
  readonly status: DirectionStatus;
  readonly isRunning: boolean;
}

function Way({ isRunning, status, sync }: WayProps) {
  const { copies, direction, leftOut, leftOutInstances, problem, serviceNames, services, waiting } = status;
  const nowMs = Date.now();
  return (
    <>
      <h3>
        Copies {directionText(sync.name, direction)}: {ageText(status, isRunning, nowMs)}
      </h3>
      {problem !== '' && <p class="note bad">Nothing is copied or removed: {problem}</p>}
      {isRunning &&
        waiting.map((each) => (
          <p key={each.reason} class="note fair">
            {waitingText(each, nowMs)}.
          </p>
        ))}
      <p>
        {counted(copies, 'instance')} of {counted(services, 'service')}
        {serviceNames.map((service, i) => (
          <span key={service}>
            {i === 0 ? ': ' : ', '}
            {direction === 'import' ? <a href={linkTo(sync.namespace, service)}>{service}</a> : service}
          </span>
        ))}
        {services > serviceNames.length && ` and ${services - serviceNames.length} more`}
      </p>
      {leftOut > 0 && (
        <details open={leftOut <= 5}>
          <summary>{counted(leftOut, 'instance')} left out</summary>
          <ul>
            {leftOutInstances.map(({ id, reason, service }) => (
              <li key={`${service}/${id}`}>
                <strong>
                  {service}/{id}
                </strong>
                : {reason}
              </li>
            ))}
            {leftOut > leftOutInstances.length && <li>and {leftOut - leftOutInstances.length} more</li>}
          </ul>
        </details>
      )}
    </>
  );
}
