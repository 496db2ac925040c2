// The packages that programs of dist/ load from node_modules when they first need them.
export const packages = {
  '@grpc/proto-loader': () => require('@grpc/proto-loader') as unknown,
  '@grpc/reflection': () => require('@grpc/reflection') as unknown,
  protobufjs: () => require('protobufjs') as unknown,
  'protobufjs/ext/descriptor.js': () => require('protobufjs/ext/descriptor.js') as unknown,
  undici: () => require('undici') as unknown,
};
