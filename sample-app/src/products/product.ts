/** A product, as the store keeps it. */
export interface Product {
  readonly id: string;
  readonly name: string;
  readonly priceCents: number;
  /** Unique to each change. */
  readonly revision: string;
}

/** The body of `PUT /products/:id`. */
export type ProductChange = Pick<Product, 'name' | 'priceCents'>;

/** The response of `GET /products/:id`. */
export interface ProductView {
  readonly product: Product;
  /** Whether the read was a cache hit. */
  readonly fromCache: boolean;
}

export interface Label {
  readonly text: string;
  /** The revision of the product that it shows. */
  readonly revision: string;
}

/** The response of `GET /products/:id/label`. */
export interface LabelView {
  readonly label: Label;
  readonly fromCache: boolean;
}
