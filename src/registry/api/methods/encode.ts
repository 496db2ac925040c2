import { WireWriter } from '../../../base/encoding/wire-writer.ts';

/** A writer from src/gen/responses.ts. */
export type Write<Message> = (writer: WireWriter, message: Message) => void;

const writer = new WireWriter();

/** The result shares a block of Node's buffer pool: copy it before caching it. */
export function encode<Message>(write: Write<Message>, message: Message): Buffer {
  write(writer.reset(), message);
  return writer.finishPooled();
}
