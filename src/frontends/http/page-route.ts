import { extname, join } from 'node:path';
import { packagePath } from '../../base/package-path.ts';
import { listPackageFolder, readPackageFile } from '../../base/system-files.ts';
import type { Page, Route } from '../../daemon/http/routes.ts';

/** Made by `npm run build`. */
const folder = packagePath('dist/ui');
const path = '/ui/';
const start = 'index.html';

const contentTypes: Readonly<Record<string, string>> = {
  '.css': 'text/css; charset=utf-8',
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.svg': 'image/svg+xml',
  '.woff2': 'font/woff2',
};

/** The Content Security Policy forbids external and inline content, so user data can never run as a script. */
const policy = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "img-src 'self'",
  "font-src 'self'",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  "require-trusted-types-for 'script'",
].join('; ');

/** Serves the web UI. Its files are read once, on the first request. */
export function pageRoutes(): readonly Route[] {
  let files: ReadonlyMap<string, Page> | undefined;
  const text = 'the web UI';
  const byAnyName = 'anybody';
  // Relative, since a proxy may serve the member below a path.
  const toPage: Page = { status: 308, contentType: 'text/plain', body: '', headers: { Location: 'ui/' } };
  return [
    { path: '/', text, byAnyName, respond: () => toPage },
    { path: '/ui', text, byAnyName, respond: () => toPage },
    {
      path,
      text,
      byAnyName,
      isPrefix: true,
      respond: ({ url = '' }) => {
        files ??= readFiles();
        const name = url.replace(/\?.*$/s, '').slice(path.length);
        return (
          files.get(name === '' ? start : name) ?? { status: 404, contentType: 'text/plain', body: 'Not found.\n' }
        );
      },
    },
  ];
}

function readFiles(): ReadonlyMap<string, Page> {
  const pages = listPackageFolder(folder).map((name): [string, Page] => {
    const contentType = contentTypes[extname(name)] ?? 'application/octet-stream';
    // Other names hold a hash of the contents.
    const age = name === start ? 'no-cache' : 'public, max-age=31536000, immutable';
    const headers = { 'Cache-Control': age, 'Content-Security-Policy': policy, 'Referrer-Policy': 'no-referrer' };
    return [name, { status: 200, contentType, body: readPackageFile(join(folder, name)), headers }];
  });
  return new Map(pages);
}
