import { Transactional } from '@mikro-orm/decorators/legacy';
import { serveMikroOrm } from './mikro-orm';

serveMikroOrm(Transactional);
