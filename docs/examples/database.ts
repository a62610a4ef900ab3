// Runs SQL on PostgreSQL. Provide it in a @Global() module, with the line for your client:
//
// pg:      { provide: Database, useValue: pool }
// TypeORM: { provide: Database, inject: [DataSource], useFactory: source => source.driver.master }
// Drizzle: { provide: Database, useValue: db.$client }
// Prisma:  { provide: Database, inject: [PrismaService], useFactory: (prisma): Database => ({ query: async (sql, values = []) => ({ rows: await prisma.$queryRawUnsafe(sql, ...values) }) }) }
//
// Do not wrap TypeORM's query(), which returns [rows, count] for an UPDATE or a DELETE.
// With pg and Drizzle, listen for the pool's "error" event, or a restart of the database ends the process.
export abstract class Database {
  abstract query<Row>(sql: string, values?: unknown[]): Promise<{ rows: Row[] }>;
}
