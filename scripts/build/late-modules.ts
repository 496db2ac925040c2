// esbuild plugins that load rarely used modules lazily, to speed up startup.
import type { Plugin } from 'esbuild';

/** Node.js built-ins that are loaded on first use. */
const lateBuiltins = ['child_process', 'dns', 'https', 'perf_hooks', 'readline', 'worker_threads', 'zlib'];
const nodePrefix = /^node:/;

/**
 * grpc-js calls `isIPv6` for every address. In Node 20, compiling its regular expression takes as long as a whole call
 * to a member.
 */
const quickIsIPv6 = "(text) => String(text).includes(':') && loaded().isIPv6(text)";

/** Exports getters, so that an import alone loads nothing. */
async function lateModule(path: string): Promise<string> {
  const names = path.startsWith('node:') ? Object.keys((await import(path)) as object) : ['loadSync'];
  const quick = path === 'node:net' ? { isIPv6: quickIsIPv6 } : {};
  const values = Object.entries({ ...Object.fromEntries(names.map((name) => [name, `loaded().${name}`])), ...quick });
  const getters = values.map(([name, value]) => `${name}: { get: () => ${value} },`);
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
    const builtins = new RegExp(`^(?:node:)?(?:net|${lateBuiltins.join('|')})$`);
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
