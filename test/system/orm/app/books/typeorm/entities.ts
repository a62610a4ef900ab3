import { Exclude } from 'class-transformer';
import { Column, Entity, ManyToOne, OneToMany, PrimaryColumn } from 'typeorm';

@Entity()
export class Author {
  @PrimaryColumn()
  id!: number;

  @Column()
  name!: string;

  @Column()
  @Exclude()
  password!: string;
}

@Entity()
export class Book {
  @PrimaryColumn()
  isbn!: string;

  @Column()
  title!: string;

  @Column('numeric')
  price!: string;

  @Column('timestamptz')
  published!: Date;

  @ManyToOne(() => Author)
  author!: Author;

  @OneToMany(() => Chapter, chapter => chapter.book)
  chapters!: Chapter[];
}

@Entity()
export class Chapter {
  @PrimaryColumn()
  id!: number;

  @ManyToOne(() => Book)
  book!: Book;
}
