export const nodeSize = { width: 156, height: 30 } as const;

export interface Point {
  readonly x: number;
  readonly y: number;
}

export type LayoutRequest = readonly { readonly from: string; readonly to: string }[];

export interface Layout {
  readonly width: number;
  readonly height: number;
  /** The nodes, with the coordinates of their centres. */
  readonly nodes: readonly (Point & { readonly name: string })[];
  readonly edges: readonly (LayoutRequest[number] & { readonly label: Point; readonly path: string })[];
}
