import { readFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import type { Command } from 'commander';
import { RollcallClient } from '../../client/client.ts';
import type { ClientTls } from '../../client/connection/client-tls.ts';
import { type CliContext, type CliIo, contextOf } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { bytesOf } from '../input-file.ts';
import { removeLogin, storeLogin } from './stored-login.ts';

const tokenBytesMax = 16 * 1_024;

const loginExamples = `
Examples:
  rollcall login --server 10.0.0.1:7400 --ca ca.crt
  rollcall login --server 10.0.0.1:7400 --ca ca.crt < ci.token`;

export function addLoginCommands(program: Command, io: CliIo): void {
  program
    .command('login')
    .summary('store a token, and use this cluster from now on')
    .description(
      'Asks for a token, or reads it from standard input, and stores it in ~/.config/rollcall, where only you can ' +
        'read it. Commands without --server then use this cluster, with this token.',
    )
    .addHelpText('after', loginExamples)
    .action(async (_flags: object, command: Command) => {
      const context = contextOf(command, io);
      const token = await givenToken(context);
      const { servers, timeoutMs, tls } = context;
      const client = new RollcallClient({
        namespace: 'default',
        servers,
        token,
        ...(tls === undefined ? {} : { tls }),
        callTimeoutMs: Math.min(timeoutMs, 600_000),
        failFast: true,
      });
      try {
        const { identity, problem } = await client.access.whoAmI();
        if (problem !== '') {
          const hint = 'an administrator creates tokens: `rollcall token create NAME`';
          throw new CliError(exitCodes.denied, problem, hint, { reason: 'UNAUTHENTICATED', code: 'UNAUTHENTICATED' });
        }
        const files = tls === undefined ? {} : { tls: absolute(tls, io.workingDirectory) };
        const folder = storeLogin(io.environment, token, { servers, ...files });
        context.output.message(`logged in as ${identity}; kept in ${folder}`);
      } finally {
        client.close();
      }
    });
  program
    .command('logout')
    .summary('remove the stored login')
    .description('Removes the stored login. The token stays valid until an administrator revokes it.')
    .addHelpText('after', '\nExamples:\n  rollcall logout')
    .action((_flags: object, command: Command) => {
      const { output } = contextOf(command, io);
      output.message(removeLogin(io.environment) ? 'logged out' : 'you were not logged in');
    });
}

async function givenToken({ io, tokenFile }: CliContext): Promise<string> {
  const text =
    tokenFile !== undefined
      ? await readFile(resolve(io.workingDirectory, tokenFile), 'utf8')
      : io.prompt !== undefined
        ? await io.prompt('Token: ')
        : Buffer.from(await bytesOf('-', io, tokenBytesMax)).toString('utf8');
  const token = (text ?? '').trim();
  if (/^[!-~]+$/.test(token)) return token;
  const hint = 'type or paste the token alone, or give a file: `rollcall login < FILE`';
  throw new CliError(exitCodes.usage, token === '' ? 'no token was given' : 'the input is not a valid token', hint);
}

function absolute(tls: ClientTls, workingDirectory: string): ClientTls {
  const named = Object.entries(tls).filter((entry): entry is [string, string] => typeof entry[1] === 'string');
  return Object.fromEntries(named.map(([name, path]) => [name, resolve(workingDirectory, path)]));
}
