import type { ModuleMetadata } from '@nestjs/common';

export const moduleOf = (metadata: ModuleMetadata) => ({ module: class AppModule {}, ...metadata });
