// Prints which values the installed version accepts for the options and variables in its argument. No node is started.
import 'reflect-metadata';
import { NestFactory } from '@nestjs/core';
import { GwyhModule, GwyhNode, GwyhOptionsError } from 'nestjs-gwyh';

/** Resolves with the node's zone and cluster, or with undefined if the settings are refused. */
async function configure(options, variables) {
  Object.assign(process.env, variables);
  try {
    const app = await NestFactory.create(GwyhModule.forRoot(options), { logger: false, abortOnError: false });
    const { zone, cluster } = app.get(GwyhNode);
    return `zone ${zone}, cluster ${cluster}`;
  } catch (error) {
    if (error instanceof GwyhOptionsError) return undefined;
    throw error;
  } finally {
    for (const name of Object.keys(variables)) delete process.env[name];
  }
}

const outcomes = [];
for (const { options = {}, variables = {} } of JSON.parse(process.argv[2])) {
  outcomes.push((await configure(options, variables)) ?? 'refused');
}
console.log(JSON.stringify(outcomes));
