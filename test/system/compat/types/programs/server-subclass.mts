import { GwyhServer } from 'nestjs-gwyh';

export class AuditedServer extends GwyhServer {
  readonly warnings: string[] = [];
  readonly defaultRetries = 3;
}
