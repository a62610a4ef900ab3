import { BullModule } from '@nestjs/bullmq';
import { type ConnectionOptions, createPostgresBackend, setDefaultBackendFactory } from 'bullmq';
import { Database } from './database'; // add .js in an ES module project

// Also applies to the queues, workers and QueueEvents that you create yourself.
setDefaultBackendFactory(createPostgresBackend);

/** Import this in place of BullModule.forRoot(). BullMQ creates its tables in the schema "bullmq". */
export const jobsOnPostgres = BullModule.forRootAsync({
  inject: [Database],
  async useFactory(db: Database) {
    // A queue whose first connection fails never connects again, so fail the start instead.
    await db.query('SELECT 1');
    // Nest's types describe only the options of Redis.
    return { connection: { connectionString: process.env.DATABASE_URL, migrate: true } as ConnectionOptions };
  },
});
