import { Transactional } from '@mikro-orm/core';
import { serveMikroOrm } from './mikro-orm';

serveMikroOrm(Transactional);
