import type { SessionOptions, SessionState } from './session-types.ts';

/** Turns the events that a program does not listen to into warnings, if they can leave it without calls. */
export function withWarnings(options: SessionOptions, warn: (message: string) => void): SessionOptions {
  let isUncertain = false;
  const onState = (state: SessionState): void => {
    if (state !== (isUncertain ? 'live' : 'uncertain')) return;
    isUncertain = !isUncertain;
    warn(
      isUncertain
        ? 'no member renews the session, so its instances may expire; the client keeps trying'
        : 'a member renews the session again',
    );
  };
  const onLost: SessionOptions['onLost'] = ({ cause, key: { id, service } }) => {
    const hint =
      cause === 'superseded' ? '; give each instance its own id, or use registerServer for workers on one port' : '';
    warn(`${service}/${id} is no longer registered by this program (${cause})${hint}`);
  };
  const onEnded: SessionOptions['onEnded'] = (error) => {
    if (error !== undefined) warn(`the session has ended, and its instances with it: ${error.message}`);
  };
  const followsState = (options.onState ?? options.onTrouble) !== undefined;
  // Listeners may be methods of a class.
  return {
    ttlMs: options.ttlMs,
    restore: options.restore,
    onRestored: options.onRestored?.bind(options),
    onTrouble: options.onTrouble?.bind(options),
    onState: followsState ? options.onState?.bind(options) : onState,
    onLost: options.onLost?.bind(options) ?? onLost,
    onEnded: options.onEnded?.bind(options) ?? (followsState ? () => undefined : onEnded),
  };
}
