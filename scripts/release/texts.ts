/** Converts a git remote such as `git@host:owner/name.git` to the repository's web URL. */
export function webAddress(remote: string): string | undefined {
  const [, host, path] = /^(?:https:\/\/|ssh:\/\/git@|git@)([\w.-]+)[:/]([\w./-]+?)(?:\.git)?\/?$/.exec(remote) ?? [];
  return host === undefined ? undefined : `https://${host}/${path}`;
}

/** Makes relative links absolute, because the package omits their targets. They lead to the manual of that version. */
export function withAbsoluteLinks(markdown: string, repository: string, version: string): string {
  const ref = version.endsWith('-dev') ? 'main' : `v${version}`;
  return markdown.replace(/(\]\()(?!https?:|#|mailto:)([^)\s]+\))/g, `$1${repository}/blob/${ref}/$2`);
}

/** Returns the changelog section for `version`, or else the Unreleased section. Returns undefined if both exist. */
export function notesOf(changelog: string, version: string): string | undefined {
  const sections = changelog.split(/^## /m).slice(1);
  const named = sections.find((text) => text.startsWith(version));
  const unreleased = sections.find((text) => /^Unreleased\n\s*\S/i.test(text));
  if (named !== undefined && unreleased !== undefined) return undefined;
  const section = named ?? unreleased ?? '';
  return `# Rollcall ${version}\n${section.replace(/^.*\n/, '')}`;
}
