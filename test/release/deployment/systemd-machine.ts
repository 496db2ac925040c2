// Boots a machine of a sandbox with its own systemd.
import { quoted, type Sandbox } from './sandbox.ts';

/**
 * Resolves with a function that runs a script there, and resolves with its output.
 *
 * @param root From `addMachine`.
 * @param address As for `addHost`.
 */
export async function boot(
  sandbox: Sandbox,
  root: string,
  name: string,
  address: string,
): Promise<(script: string) => Promise<string>> {
  const [onHost, group] = [await sandbox.addHost(name, address), await sandbox.addControlGroup(name)];
  // basic.target leaves out the servers that the copied machine has enabled.
  const container = sandbox.start(
    onHost(`
      for hierarchy in /sys/fs/cgroup /sys/fs/cgroup/systemd /sys/fs/cgroup/unified; do
        [ ! -d $hierarchy${group} ] || echo $$ > $hierarchy${group}/cgroup.procs
      done
      echo $$ > ${root}.pid
      umount ${root}/dev ${root}/proc ${root}/run
      exec systemd-nspawn --directory ${root} --machine ${name} --register no --keep-unit --link-journal no \\
        --resolv-conf off --console read-only /lib/systemd/systemd --unit basic.target`),
  );
  const first = `$(pgrep --exact systemd --parent $(cat ${root}.pid))`;
  const inside = (script: string): string =>
    `exec nsenter --all --root --wd --target ${first} sh -ec ${quoted(script)}`;
  await sandbox.untilSucceeds(inside('systemctl is-active basic.target'), container);
  return (script) => sandbox.outputOf(inside(script));
}
