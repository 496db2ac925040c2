// Without this, fast-check seeds each run from the time, and one commit could both pass and fail.
import * as fc from 'fast-check';
import { firstSeed } from '../project/effort.ts';

fc.configureGlobal({ seed: firstSeed });
