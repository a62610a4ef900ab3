import { BadRequestException, Injectable, type PipeTransform } from '@nestjs/common';
import { MAX_PRICE_CENTS, type ProductChange } from './product.js';

/** Validates a product change, and drops unknown properties. */
@Injectable()
export class ProductChangePipe implements PipeTransform<unknown, ProductChange> {
  transform(body: unknown): ProductChange {
    const { name, priceCents, revision } = (body ?? {}) as Partial<Record<keyof ProductChange, unknown>>;
    if (typeof name !== 'string' || name.trim() === '' || name.length > 200) {
      throw new BadRequestException('"name" must be a string of 1 to 200 characters, and not only spaces');
    }
    if (!isWholeNumber(priceCents) || priceCents > MAX_PRICE_CENTS) {
      throw new BadRequestException(`"priceCents" must be a whole number from 0 to ${MAX_PRICE_CENTS}`);
    }
    if (revision !== undefined && !isWholeNumber(revision)) {
      throw new BadRequestException('"revision" must be a whole number, or be left out');
    }
    return { name, priceCents, revision };
  }
}

function isWholeNumber(value: unknown): value is number {
  return typeof value === 'number' && Number.isSafeInteger(value) && value >= 0;
}
