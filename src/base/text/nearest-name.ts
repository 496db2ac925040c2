/** The known name that `name` is a typo of: different case, a missing unit, or one or two wrong letters. */
export function misspelt(name: string, known: readonly string[]): string | undefined {
  const plain = (text: string): string => text.toLowerCase().replace(/_|ms$/g, '');
  const letters = (text: string): string => text.toLowerCase().split('').sort().join('');
  return known.find((each) => {
    if (plain(each) === plain(name) || letters(each) === letters(name)) return true;
    // A different name, not a typo: `version` and `ifVersion`.
    if (each.toLowerCase().endsWith(name.toLowerCase())) return false;
    return editDistance(name.toLowerCase(), each.toLowerCase()) <= (name.length < 8 ? 1 : 2);
  });
}

/** A hint for an unknown key: the closest allowed key, or else all of them. */
export function unknownKeyHint(key: string, allowed: readonly string[]): string {
  const nearest = allowed
    .map((name) => ({ name, distance: editDistance(key.toLowerCase(), name.toLowerCase()) }))
    .sort((a, b) => a.distance - b.distance)[0];
  const isNear = nearest !== undefined && nearest.distance <= Math.max(2, Math.floor(nearest.name.length / 3));
  return isNear ? `did you mean ${nearest.name}?` : `write one of ${allowed.join(', ')}`;
}

/** Levenshtein distance. */
function editDistance(from: string, to: string): number {
  const compared = from.slice(0, 64);
  let previous = Array.from({ length: to.length + 1 }, (_, i) => i);
  for (let i = 1; i <= compared.length; i++) {
    const current = [i];
    for (let j = 1; j <= to.length; j++) {
      const replaced = (previous[j - 1] ?? 0) + (compared[i - 1] === to[j - 1] ? 0 : 1);
      current.push(Math.min(replaced, (previous[j] ?? 0) + 1, (current[j - 1] ?? 0) + 1));
    }
    previous = current;
  }
  return previous[to.length] ?? 0;
}
