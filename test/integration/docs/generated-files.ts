/** The files of `nest new --no-observe` that the tutorial builds on. By name, as `fileNameOf()` gives it. */
export const GENERATED_FILES = {
  'app.service': `
    import { Injectable } from '@nestjs/common';

    @Injectable()
    export class AppService {
      getHello(): string {
        return 'Hello World!';
      }
    }`,
  'app.controller': `
    import { Controller, Get } from '@nestjs/common';
    import { AppService } from './app.service.js';

    @Controller()
    export class AppController {
      constructor(private readonly appService: AppService) {}

      @Get()
      getHello(): string {
        return this.appService.getHello();
      }
    }`,
  'app.module': `
    import { Module } from '@nestjs/common';
    import { AppController } from './app.controller.js';
    import { AppService } from './app.service.js';

    @Module({
      imports: [],
      controllers: [AppController],
      providers: [AppService],
    })
    export class AppModule {}`,
  main: `
    import { NestFactory } from '@nestjs/core';
    import { AppModule } from './app.module.js';

    async function bootstrap() {
      const app = await NestFactory.create(AppModule);
      await app.listen(process.env.PORT ?? 3000);
    }
    await bootstrap();`,
};
