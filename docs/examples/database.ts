export abstract class Database {
  abstract query<Row>(sql: string, values?: unknown[]): Promise<{ rows: Row[] }>;
}
