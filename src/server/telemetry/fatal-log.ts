import { StorageError } from '../../domain/errors.ts';
import { isListenError, listenErrorText } from '../../base/net/listen-error.ts';
import { SnapshotNeedsRestart } from '../../core/replica/serving/memory-guard.ts';
import { UnappliedEntryError } from '../../core/replica/serving/skipped-entries.ts';
import type { Log } from '../../daemon/telemetry/logger.ts';
import { LoginFileError } from '../login/login-files.ts';
import { restartExitCode } from '../threads/serving-thread.ts';

/** Logs why a member exits, with the facts of each kind of failure. */
export function logFatal({ logger }: Log, error: unknown, dataDirectory: string): number {
  if (error instanceof SnapshotNeedsRestart) {
    logger.warn(error.message);
    return restartExitCode;
  }
  if (error instanceof StorageError) {
    const { file, offset, kind } = error;
    // The configuration may have only a relative path.
    const place = file === 'identity' ? `. The data directory is ${dataDirectory}.` : '';
    const message = place === '' ? error.message : error.message.replace(/\.?$/, () => place);
    logger.fatal({ file, offset, kind }, message);
  } else if (error instanceof UnappliedEntryError) {
    const { cause, commands, hash, index } = error;
    logger.fatal({ index, hash, commands, err: cause }, error.message);
  } else if (error instanceof LoginFileError) {
    logger.fatal(error.message);
  } else if (isListenError(error)) {
    logger.fatal({ code: error.code }, listenErrorText(error));
  } else logger.fatal({ err: error }, 'fatal error; the member exits immediately');
  return 1;
}
