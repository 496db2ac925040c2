import { expect, it } from 'vitest';
import { isListenError, listenErrorText } from '../../../src/base/net/listen-error.ts';

it.each([
  ['EADDRINUSE', 'Is another member running here?'],
  ['EADDRNOTAVAIL', 'This machine does not have the address.'],
  ['EACCES', 'Ports below 1024 require privileges.'],
])('the error %s of listen is explained by its likely cause', (code, cause) => {
  const error = Object.assign(new Error(`listen ${code}`), { code, syscall: 'listen' });
  expect([isListenError(error), listenErrorText(error)]).toEqual([true, `cannot listen: listen ${code}. ${cause}`]);
});
