import type { KnipConfig } from 'knip';
import { movedDeclarations, publicModules } from './scripts/build/public-modules.ts';

// With --production, only the patterns that end in "!" count.
export default {
  entry: [
    'src/cli/{launcher.cts,main.ts}!',
    'src/server/threads/{consensus,reader}-worker.ts!',
    'src/base/system-program.ts!',
    'src/testkit/index.ts!',
    'src/cli/executable/{level,packages}.ts!',
    'src/ui/views/map/layout-worker.ts!',
    'src/ui/main.tsx!',
    ...Object.values(publicModules).map((source) => `src/client/${source}!`),
    ...Object.values(movedDeclarations).map((source) => `src/${source}.ts`),
    '{scripts,test}/**/*.ts',
  ],
  project: ['src/**/*.{ts,cts,tsx}!'],
  ignore: ['src/gen/**'],
} satisfies KnipConfig;
