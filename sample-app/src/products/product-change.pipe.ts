import { BadRequestException, Injectable, type PipeTransform } from '@nestjs/common';
import type { ProductChange } from './product.js';

/** Validates a product change, and drops unknown properties. */
@Injectable()
export class ProductChangePipe implements PipeTransform<unknown, ProductChange> {
  transform(body: unknown): ProductChange {
    const { name, priceCents } = (body ?? {}) as Partial<Record<keyof ProductChange, unknown>>;
    if (typeof name !== 'string' || name === '' || name.length > 200) {
      throw new BadRequestException('"name" must be a string of 1 to 200 characters');
    }
    if (typeof priceCents !== 'number' || !Number.isSafeInteger(priceCents) || priceCents < 0) {
      throw new BadRequestException('"priceCents" must be a whole number, 0 or more');
    }
    return { name, priceCents };
  }
}
