// esbuild plugins that load rarely used modules lazily, to speed up startup.
import type { Plugin } from 'esbuild';

/** Node.js built-ins that are loaded on first use. */
const lateBuiltins = ['child_process', 'dns', 'https', 'net', 'perf_hooks', 'readline', 'worker_threads', 'zlib'];
const nodePrefix = /^node:/;

/** Exports getters, so that an import alone loads nothing. */
async function lateModule(path: string): Promise<string> {
  const names = path.startsWith('node:') ? Object.keys((await import(path)) as object) : ['loadSync'];
  const getters = names.map((name) => `${name}: { get: () => loaded().${name} },`);
  // esbuild adds the default itself.
  const exported = getters.filter((line) => !line.startsWith('default:')).join('\n');
  // `require` takes microseconds also for a module that is loaded.
  const loaded = `let module_;\nconst loaded = () => (module_ ??= require('${path}'));`;
  return `${loaded}\nObject.defineProperties(exports, {\n${exported}\n});`;
}

export const lateModules: Plugin = {
  name: 'late-modules',
  setup: (build) => {
    const namespace = 'late';
    const builtins = new RegExp(`^(?:node:)?(?:${lateBuiltins.join('|')})$`);
    build.onResolve({ filter: builtins }, ({ path, namespace: from }) =>
      from === namespace ? { path, external: true } : { path: `node:${path.replace(nodePrefix, '')}`, namespace },
    );
    // grpc-js loads this for two services that members do not use, which costs a tenth of the startup time.
    build.onResolve({ filter: /^@grpc\/proto-loader$/ }, ({ path, namespace: from }) =>
      from === namespace ? { path, external: true } : { path, namespace },
    );
    // protobufjs loads it for 64-bit fields, which are numbers here.
    build.onResolve({ filter: /^long$/ }, ({ path }) => ({ path, namespace }));
    build.onLoad({ filter: /.*/, namespace }, async ({ path }) => {
      if (path === 'long') return { contents: 'module.exports = null;' };
      return { contents: await lateModule(path) };
    });
  },
};
