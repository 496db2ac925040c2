/** Registries that a sync can read. */
export const kinds = ['consul', 'kubernetes', 'eureka', 'nacos', 'zookeeper', 'dubbo', 'etcd'] as const;
export type Kind = (typeof kinds)[number];

/** Registries that a sync can also write to. */
export const targetKinds: readonly Kind[] = ['consul', 'kubernetes'];
