import { EntityManager } from '@mikro-orm/core';
import { Transactional } from '@mikro-orm/decorators/legacy';
import { serveMikroOrm } from './mikro-orm';

serveMikroOrm(Transactional, EntityManager);
