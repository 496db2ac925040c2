import { memoryDisk, nodeDisk } from './fixtures.ts';
import { logSuite } from './log-suite.ts';

logSuite('MemoryDisk', memoryDisk);
logSuite('NodeDisk', nodeDisk);
