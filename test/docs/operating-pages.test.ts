// Does what the pages for operators say, and compares what the commands print. It runs what is in dist/.
import { followPages } from './follow-pages.ts';

const pages = [
  'docs/operating/cluster.md',
  'docs/operating/tls.md',
  'docs/operating/access.md',
  'docs/operating/draining.md',
];

followPages(pages, {
  'npm ci': 'installs packages; test/scripts/show.test.ts runs `npm start`, and `npm test` runs this',
  'npm start': 'test/scripts/show.test.ts runs it',
  '  9.60 s  5/7': 'it is what `npm start` has printed',
  'docker compose': 'needs Docker; CI runs such containers',
  '[Service]': 'needs systemd as the first process',
  'node dist/cli/launcher.cjs': 'every command here runs in this form',
});
