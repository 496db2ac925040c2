// Packages that the bundles in dist/ load lazily from node_modules.
export const packages = {
  '@grpc/proto-loader': () => require('@grpc/proto-loader') as unknown,
  '@grpc/reflection': () => require('@grpc/reflection') as unknown,
  protobufjs: () => require('protobufjs') as unknown,
  'protobufjs/ext/descriptor.js': () => require('protobufjs/ext/descriptor.js') as unknown,
  undici: () => require('undici') as unknown,
};
