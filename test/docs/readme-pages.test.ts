// Does what the README says, and compares what the commands print. It runs what is in dist/.
import { followPages } from './follow-pages.ts';

const pages = ['README.md'];

followPages(pages, {
  '#!/bin/sh': 'recipes.test.ts runs it',
  'npm ci': 'installs packages; test/scripts/show.test.ts runs `npm start`, and `npm test` runs this',
  'npm run chaos': 'takes ten minutes; CI runs it',
});
