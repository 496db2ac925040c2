import { useEffect, useState } from 'preact/hooks';
import type { Edge } from '../../data/calls.ts';
import { compare } from '../../data/hooks.ts';
import type { Layout } from './layout-types.ts';
import { edgeKey } from './selection.ts';

interface UrlPolicy {
  createScriptURL(input: string): string;
}

const timeoutMs = 15_000;

// The page requires Trusted Types. This policy can only ever return the URL of the worker.
const ownUrl: UrlPolicy = {
  createScriptURL: () => document.querySelector<HTMLMetaElement>('meta[name=map-worker]')?.content ?? '',
};
const { trustedTypes } = window as { trustedTypes?: { createPolicy(name: string, rules: UrlPolicy): UrlPolicy } };
const policy = trustedTypes?.createPolicy('map-worker', ownUrl) ?? ownUrl;

/** Positions change only with the set of edges, not with their figures. The former layout stays meanwhile. */
export function useLayout(edges: readonly Edge[], onFailed: () => void): Layout | undefined {
  const [layout, setLayout] = useState<Layout>();
  const request = edges.map(({ from, to }) => ({ from, to })).sort((a, b) => compare(edgeKey(a), edgeKey(b)));
  useEffect(() => {
    if (request.length === 0) return setLayout(undefined);
    const worker = new Worker(policy.createScriptURL(''), { type: 'module' });
    const timer = setTimeout(onFailed, timeoutMs);
    const stop = (): void => {
      clearTimeout(timer);
      worker.terminate();
    };
    worker.addEventListener('error', onFailed);
    worker.addEventListener('message', ({ data }: MessageEvent<Layout>) => {
      stop();
      setLayout(data);
    });
    worker.postMessage(request);
    return stop;
  }, [JSON.stringify(request)]);
  return layout;
}
