import { serveBank } from '../bank';
import { PrismaDatabase, PrismaService } from './prisma-database';

const useFactory = () => new PrismaService().$extends({ query: { $allOperations: ({ args, query }) => query(args) } });

serveBank({ database: PrismaDatabase, providers: [{ provide: 'PRISMA', useFactory }] });
