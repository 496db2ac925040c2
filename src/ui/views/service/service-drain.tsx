import { useState } from 'preact/hooks';
import type { DrainScope } from '../../../client/traffic/traffic-types.ts';
import { coveredText } from '../../../format/callable-text.ts';
import { useFixed } from '../../components/action.tsx';
import { DrainForm } from '../../components/drains.tsx';
import type { Instance, Names } from '../../data/model.ts';

interface ServiceDrainProps {
  readonly names: Names;
  readonly instances: readonly Instance[];
  /** Only this instance. Default: the user chooses. */
  readonly id?: string;
}

const choicesMax = 100;

export function ServiceDrain({ id, instances, names }: ServiceDrainProps) {
  const choices = useFixed(selectorsOf(instances));
  const [selector, setSelector] = useState<DrainScope | undefined>(id === undefined ? undefined : { id });
  const others = instances.filter((each) => !selector || !covers(selector, each));
  const effect = {
    instances: instances.length - others.length,
    otherCallable: others.filter(({ isCallable }) => isCallable).length,
    ...names,
  };
  return (
    <DrainForm names={names} selector={selector} effects={selector ? [effect] : []}>
      {id === undefined && (
        <label>
          Instances
          <select onChange={(event) => setSelector(choices[event.currentTarget.selectedIndex - 1])}>
            <option>Choose…</option>
            {choices.map((each, i) => (
              <option key={i}>{coveredText(names.service, each)}</option>
            ))}
          </select>
        </label>
      )}
      {selector && effect.instances === 0 && (
        <p class="note fair">No instance matches now. The drain covers those that register later.</p>
      )}
    </DrainForm>
  );
}

function selectorsOf(instances: readonly Instance[]): DrainScope[] {
  const distinct = (field: 'host' | 'version' | 'zone'): string[] =>
    [...new Set(instances.map((each) => each[field]))].filter(Boolean).sort().slice(0, choicesMax);
  return [
    ...distinct('version').map((version) => ({ version })),
    ...distinct('zone').map((zone) => ({ zone })),
    ...distinct('host').map((host) => ({ host })),
    { all: true },
  ];
}

export function covers(selector: DrainScope, instance: Instance): boolean {
  return Object.entries(selector).every(
    ([field, value]) => value === true || instance[field as keyof Instance] === value,
  );
}
