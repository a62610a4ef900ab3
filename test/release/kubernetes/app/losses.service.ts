import { Injectable } from '@nestjs/common';
import { type GwyhUndeliveredEvent, OnGwyhMissed, OnGwyhUndelivered } from 'nestjs-gwyh';
import { query } from './database.js';

@Injectable()
export class LossesService {
  @OnGwyhMissed()
  async recordMissed() {
    await query('insert', 'missed', process.env.GWYH_SERVICE);
  }

  @OnGwyhUndelivered()
  async recordDeadLetter({ data, reason }: GwyhUndeliveredEvent) {
    await query('insert', 'deadLetters', `${data}:${reason}`);
  }
}
