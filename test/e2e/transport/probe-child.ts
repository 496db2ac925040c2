// A program for peer-prober.test.ts: a member that listens and says on which port. It ends with its input.
import { Member } from '../../kit/support/transport/member.ts';
import { grpcRig } from '../../kit/support/transport/rigs.ts';

const member = await new Member(grpcRig(), 'a').start();
process.stdout.write(`${member.port}\n`);
process.stdin.on('end', () => void member.transport.stop(0));
process.stdin.resume();
