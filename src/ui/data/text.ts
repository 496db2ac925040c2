import type { HealthCounts } from '../../domain/instances/health-counts.ts';

const threeDigits = new Intl.NumberFormat('en', { maximumSignificantDigits: 3, notation: 'compact' });
const whole = new Intl.NumberFormat('en');

export function numberText(count: number): string {
  return whole.format(count);
}

export function counted(count: number, noun: string): string {
  return `${numberText(count)} ${noun}${count === 1 ? '' : 's'}`;
}

export function rateText(perSecond: number): string {
  return `${threeDigits.format(perSecond < 10 ? Number(perSecond.toPrecision(2)) : perSecond)}/s`;
}

export function percentText(fraction: number): string {
  return fraction > 0 && fraction < 0.001 ? '<0.1%' : `${Math.round(fraction * 1_000) / 10}%`;
}

export function latencyText(ms: number): string {
  return ms < 999.5 ? `${threeDigits.format(ms)} ms` : `${threeDigits.format(ms / 1_000)} s`;
}

export function healthText({ callable, registered }: HealthCounts): string {
  return registered === 0 ? 'No instances' : `${numberText(callable)} of ${counted(registered, 'instance')} callable`;
}

export { listText } from '../../base/text/quantities.ts';
