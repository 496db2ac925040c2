// Each start of Node.js reads the file that NODE_EXTRA_CA_CERTS names. That can take longer than the rest of a command,
// and the tests start thousands. Only downloads need the file.
const name = 'NODE_EXTRA_CA_CERTS';
const aside = 'ROLLCALL_TEST_EXTRA_CA_CERTS';

/** Call it before the tests start. */
export function setExtraAuthoritiesAside(): void {
  const file = process.env[name];
  if (file === undefined) return;
  process.env[aside] = file;
  delete process.env[name];
}

/** For a program that downloads packages. */
export function downloadEnvironment(): NodeJS.ProcessEnv {
  return { ...process.env, [name]: process.env[aside], npm_config_prefer_offline: 'true' };
}
