// Does what the README says, and compares what the commands print. It runs what is in dist/.
import { followPages } from './follow-pages.ts';

const pages = ['README.md'];

followPages(pages, {
  'client, err :=': 'needs Go; test/release/clients/go.test.ts runs a whole service',
  'with rollcall_client': 'needs Python; test/release/clients/python.test.ts runs a whole service',
  'try (var client': 'needs Java; test/release/clients/java.test.ts runs a whole service',
  'npm link': 'changes the machine; the reader has the same link in its own PATH',
  'npm ci': 'installs packages; test/e2e/scripts/show.test.ts runs `npm start`, and `npm test` runs this',
});
