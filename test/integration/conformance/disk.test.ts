import { diskSuite } from './disk-suite.ts';
import { memoryDisk, nodeDisk } from './fixtures.ts';

diskSuite('MemoryDisk', memoryDisk);
diskSuite('NodeDisk', nodeDisk);
diskSuite('NodeDisk that is temporary', () => nodeDisk(true));
