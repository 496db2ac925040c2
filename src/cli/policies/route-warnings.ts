import { shareText, type VersionCalls } from '../../format/route-text.ts';
import { nearMatchText } from '../drain/unknown-names.ts';

/**
 * Warns of each version in the route that is not running. The route has replaced another, so others may get more.
 *
 * @param where Names the route, if the command sets several.
 */
export function unknownVersionLines(
  before: readonly VersionCalls[],
  after: readonly VersionCalls[],
  where: string = '',
): string[] {
  const running = after.filter(({ registered }) => registered > 0).map(({ version }) => version);
  const unknown = after.filter(({ registered }) => registered === 0);
  if (unknown.length === 0) return [];
  const changes = [...new Set([...after, ...before].map(({ version }) => version))].flatMap((version) => {
    const [was, is] = [before, after].map((all) => shareText(all.find((each) => each.version === version)?.share ?? 0));
    return was === is ? [] : `${version || '(none)'} from ${was} to ${is}`;
  });
  return [
    ...unknown.map(
      ({ version }) => `warning: ${where}no instance has the version ${version}${nearMatchText(version, running)}`,
    ),
    changes.length === 0 ? 'no share has changed' : `shares that have changed: ${changes.join(', ')}`,
  ];
}
