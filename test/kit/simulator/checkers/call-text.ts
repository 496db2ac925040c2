import { unreachable } from '../../../../src/base/assert.ts';
import type { Action, Operation, SettingOperation, SettingsChange } from '../types.ts';

/** An operation in one line, for messages. */
export function callLine(operation: Operation): string {
  const { number, client, action, startMs, outcome } = operation;
  const ended = outcome === undefined ? 'open' : outcome.kind === 'ok' ? '' : `${outcome.kind} ${outcome.reason}`;
  return `operation ${number} (${client}, asked at ${startMs}${ended === '' ? '' : `, ${ended}`}): ${what(action)}`;
}

function what(action: Action): string {
  switch (action.kind) {
    case 'register':
      return `register ${action.key} value ${action.value} ${action.lifetime}`;
    case 'update':
      return `update ${action.key} incarnation ${action.incarnation} to value ${action.value}`;
    case 'deregister':
      return `deregister ${action.key} incarnation ${action.incarnation}`;
    case 'batch':
      return `batch ${action.keys.map((key, i) => `${key} value ${action.values[i]}`).join(', ')}`;
    case 'grant':
    case 'open-session':
      return `${action.kind} of ${action.ttlMs} ms`;
    case 'revoke':
    case 'renew':
      return `${action.kind} lease ${action.leaseId}`;
    case 'close-session':
      return `close-session ${action.sessionId}`;
    case 'discover':
    case 'resolve':
      return `${action.kind} ${action.service} ${action.consistency}`;
    case 'drain':
    case 'undrain':
      return `${action.kind} ${action.service}/${action.id || '*'}`;
    case 'get-setting':
      return `get-setting ${action.name}`;
    case 'change-settings':
      return `change ${action.mark} of settings, ${settingsText(action)}`;
    case 'lock':
      return `lock ${action.name} for ${action.mark}`;
    default:
      return unreachable(action);
  }
}

/** The most operations to print. A change may have 128. */
const operationsNamedMax = 6;

export function settingsText({ compare, otherwise, then }: SettingsChange): string {
  const named = (operations: readonly SettingOperation[]): string => {
    const texts = operations.slice(0, operationsNamedMax).map(({ kind, name, value, version }) => {
      return `${kind} ${name}${kind === 'put' ? `=${value}` : kind === 'restore' ? ` version ${version}` : ''}`;
    });
    if (operations.length > texts.length) texts.push(`${operations.length - texts.length} more`);
    return texts.join(', ');
  };
  const condition = compare.map(({ name, version }) => `${name} has version ${version}`).join(' and ');
  const last = otherwise.length === 0 ? '' : `; otherwise ${named(otherwise)}`;
  return `${condition === '' ? '' : `if ${condition}: `}${named(then)}${last}`;
}

/** The values that an action sends, with their keys. */
export function valuesOf(action: Action): readonly (readonly [key: string, value: number])[] {
  if (action.kind === 'register' || action.kind === 'update') return [[action.key, action.value]];
  if (action.kind === 'batch') return action.keys.map((key, i) => [key, action.values[i] ?? Number.NaN]);
  return [];
}
