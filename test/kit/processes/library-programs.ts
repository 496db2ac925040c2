import { join } from 'node:path';
import { root } from '../project/project.ts';

/** The path of a program that `make -C clients/LANGUAGE programs` builds. */
export function libraryProgram(language: 'go' | 'python' | 'java', name: string): string {
  return join(root, 'clients', language, 'build/bin', name);
}
