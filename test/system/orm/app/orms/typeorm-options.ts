import { Column, type DataSourceOptions, Entity, PrimaryColumn } from 'typeorm';
import { POOL_SIZE } from '../database';

@Entity()
export class Account {
  @PrimaryColumn()
  id!: number;

  @Column()
  balance!: number;
}

export const OPTIONS: DataSourceOptions = { type: 'postgres', entities: [Account], poolSize: POOL_SIZE };
