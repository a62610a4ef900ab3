import { serveBank } from '../bank';
import { PrismaDatabase, PrismaService } from './prisma-database';

serveBank({
  database: PrismaDatabase,
  providers: [PrismaService, { provide: 'PRISMA', useExisting: PrismaService }],
});
