export const MAX_PRICE_CENTS = 100_000_000;

/** A product, as the store keeps it. */
export interface Product {
  readonly id: string;
  readonly name: string;
  readonly priceCents: number;
  /** Each change raises it by one, so it tells which of two copies is newer. */
  readonly revision: number;
}

/** The body of `PUT /products/:id`. */
export interface ProductChange extends Pick<Product, 'name' | 'priceCents'> {
  /** The revision that the change was computed from. If the product has another by now, the change is refused. */
  readonly revision?: number;
}

/** The response of `GET /products/:id`. */
export interface ProductView {
  readonly product: Product;
  /** Whether the read was a cache hit. */
  readonly fromCache: boolean;
}

export interface Label {
  readonly text: string;
  /** The revision of the product that it shows. */
  readonly revision: number;
}

/** The response of `GET /products/:id/label`. */
export interface LabelView {
  readonly label: Label;
  readonly fromCache: boolean;
}
