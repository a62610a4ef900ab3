import { Injectable } from '@nestjs/common';
import { GwyhCached, GwyhInvalidates } from 'nestjs-gwyh/cache';
import { query } from './database.js';

@Injectable()
export class PricesService {
  @GwyhCached({ key: (id: string) => `price:${id}` })
  async find(id: string) {
    return query('price', id);
  }

  @GwyhInvalidates({ keys: (id: string) => [`price:${id}`] })
  async raise(id: string) {
    return query('raise', id);
  }
}
