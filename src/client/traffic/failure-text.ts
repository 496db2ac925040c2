export { failureText } from '../../base/instances/check-failures.ts';
