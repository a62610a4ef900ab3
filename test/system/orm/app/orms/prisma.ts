import { serveBank } from '../bank';
import { PrismaDatabase, PrismaService } from './prisma-database';

serveBank({
  database: PrismaDatabase,
  token: PrismaService,
  providers: [PrismaService, { provide: 'PRISMA', useExisting: PrismaService }],
});
