/** Registries that a sync can read. */
export const kinds = ['consul', 'kubernetes', 'eureka', 'nacos', 'zookeeper', 'dubbo', 'etcd'] as const;
export type Kind = (typeof kinds)[number];

/** Those that it can write to as well. */
export const targetKinds: readonly Kind[] = ['consul', 'kubernetes'];
