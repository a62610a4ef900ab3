import { withoutCache } from 'nestjs-gwyh/testing';

withoutCache();
