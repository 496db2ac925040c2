/** Only Linux has /proc, abstract sockets, and an O_DSYNC that flushes the drive's cache. */
export function isLinux(): boolean {
  return process.platform === 'linux';
}

export function isWindows(): boolean {
  return process.platform === 'win32';
}

/** The next step for whatever does not run on Windows. */
export const wslHint = 'run it in WSL 2, which `wsl --install` sets up';
