import { Injectable, Logger } from '@nestjs/common';
import { PgBoss } from 'pg-boss';

export type Mail = { to: string };

export abstract class Mailer {
  abstract send(mail: Mail): Promise<void>;
}

@Injectable()
export class MailQueue {
  // pg-boss creates its own tables.
  private readonly boss = new PgBoss(process.env.DATABASE_URL!);

  constructor(private readonly mailer: Mailer) {}

  async onModuleInit() {
    this.boss.on('error', error => Logger.error(error));
    await this.boss.start();
    // Without heartbeats, the job of a killed worker would wait for 15 minutes.
    await this.boss.createQueue('mail', { retryLimit: 5, retryDelay: 1, retryBackoff: true, heartbeatSeconds: 30 });
    await this.boss.work<Mail>('mail', ([job]) => this.mailer.send(job.data));
  }

  /** Resolves when the job is stored. */
  async add(mail: Mail) {
    await this.boss.send('mail', mail);
  }

  onApplicationShutdown() {
    return this.boss.stop();
  }
}
