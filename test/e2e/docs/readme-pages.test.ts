// Does what the README says, and compares what the commands print. It runs what is in dist/.
import { followPages } from './follow-pages.ts';

const pages = ['README.md'];

followPages(pages, {
  '#!/bin/sh': 'release-pages.test.ts runs it with nginx',
  'tar -xzf': 'release-pages.test.ts runs it',
  'npm install': 'needs a release; test/release/packages/package.test.ts packs the package and installs it',
  'npm ci': 'installs packages; test/e2e/scripts/show.test.ts runs `npm start`, and `npm test` runs this',
  'npm run chaos': 'takes ten minutes; CI runs it',
});
