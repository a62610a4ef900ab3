import { Column, Entity, PrimaryColumn, PrimaryGeneratedColumn } from 'typeorm';

@Entity()
export class Rate {
  @PrimaryColumn()
  country!: string;

  @Column()
  percent!: number;
}

@Entity()
export class Order {
  @PrimaryGeneratedColumn()
  id!: number;

  @Column()
  taxPercent!: number;
}
