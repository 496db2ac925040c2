export { failureText } from '../../domain/instances/check-failures.ts';
