#!/usr/bin/env node
import { createRequire } from 'node:module';
import { Command, CommanderError, Option } from 'commander';
import { collect, collectPair, integerIn, onlyOnce, parseDuration, parseJson, parsePattern } from './arguments.js';
import { loadEnvFiles } from './env-file.js';
import { CommandError, Exit } from './exit.js';
import { messageOf, print, printError, stderr, stdout, toJson } from './output.js';

const USAGE_ERRORS = ['CommanderError', 'GwyhOptionsError', 'GwyhArgumentError', 'GwyhBindError'];

const { version } = createRequire(import.meta.url)('../../../package.json') as { version: string };

const program = new Command('nestjs-gwyh')
  .description('Inspects a running cluster. Reads the same GWYH_* variables as the application.')
  .version(version)
  .option('--json', 'print JSON, one value per line')
  .option('--env-file <path>', 'read GWYH_* variables from a file, unless they are already set (repeatable)', collect)
  .option('--peers <addresses>', 'seed nodes (default: GWYH_PEERS, or the instance on this host)')
  .option('--cluster <name>', 'cluster name (default: GWYH_CLUSTER)')
  .option('--bind <address>', 'local UDP address (default: a free port)')
  .option('--advertise <address>', 'the address of this command behind a port mapping')
  .addOption(
    new Option('--timeout <duration>', 'how long to wait to join, and for each answer')
      .argParser(parseDuration)
      .default(10_000, '10s'),
  )
  .addHelpText(
    'afterAll',
    '\nKeys come from GWYH_KEYS or GWYH_KEYS_FILE.\nExit codes: 0 success, 1 failure, 2 invalid usage or configuration, 3 cannot join.',
  )
  .configureHelp({ showGlobalOptions: true })
  .hook('preAction', root => loadEnvFiles(root.opts<{ envFile?: string[] }>().envFile ?? [], process.env))
  .exitOverride();

type Run = (...values: never[]) => number | Promise<number>;

/** Loads a command on demand, as only some need Nest. The export of its name gets the arguments, then the flags. */
function command<Name extends string>(
  name: Name,
  description: string,
  load: () => Promise<Record<NoInfer<Name>, Run>>,
  parent: Command = program,
): Command {
  const added = parent.command(name).description(description);
  return added.action(async () => {
    const run = (await load())[name];
    const flags = {
      ...added.optsWithGlobals(),
      isTimeoutDefault: program.getOptionValueSource('timeout') === 'default',
    };
    process.exitCode = await run(...([...added.processedArgs, flags] as never[]));
  });
}

function withMessage(added: Command): Command {
  return added
    .argument('<pattern>', 'a string, or a JSON object', parsePattern)
    .argument('[json]', 'the payload', parseJson)
    .option('--zones <names>', 'only members in these zones, separated by commas')
    .option('--key <text>', 'the ordering key, such as the id of an entity')
    .option('--header <name=value>', 'a header (repeatable)', collectPair);
}

function withCacheName(added: Command): Command {
  return added
    .argument('[key]', 'the key, as the application writes it')
    .option('--tag <tag>', 'a tag, in place of a key', onlyOnce)
    .option('--namespace <name>', 'the namespace (repeat it for a nested one, the outermost first)', collect);
}

command('keygen', 'generate a key', () => import('./commands/keygen.js'));
command('members', 'list the members', () => import('./commands/members.js'));
command('services', 'list the services, their patterns and their traffic', () => import('./commands/services.js'))
  .addOption(new Option('--window <duration>', 'how long to measure').argParser(parseDuration).default(2_000, '2s'))
  .option('--internal', 'also list the patterns of the cache and the adapters');
command('watch', 'print events as they arrive', () => import('./commands/watch.js'))
  .argument('[pattern]', 'only matching events; * and > are wildcards', parsePattern)
  .option('--zone <name>', 'also receive the events sent to this zone')
  .option('--count <n>', 'exit after this many events', integerIn(1, 1e9));
withMessage(command('emit', 'emit an event', () => import('./commands/messages.js')))
  .option('--require-handler', 'exit with 1 if no member handles the pattern')
  .option('--service <name>', 'only this service, and wait until its handlers have finished');
withMessage(command('send', 'send a request', () => import('./commands/messages.js')))
  .option('--all', 'ask every member that serves the pattern')
  .option('--service <name>', 'only members of this service')
  .option('--tag <name=value>', 'only members with this tag (repeatable)', collectPair)
  .option('--member <id>', 'only this member: its address, its host, or the start of its id');
const cache = program.command('cache').description('inspect the caches, and drop keys');
command(
  'stats',
  "list each instance's entries, hit ratio, loads, state and flushes",
  () => import('./cache/stats.js'),
  cache,
);
withCacheName(command('find', 'list the instances that hold a key', () => import('./cache/find.js'), cache));
withCacheName(
  command('invalidate', 'drop a key or tag on all instances', () => import('./cache/invalidate.js'), cache),
);
command('watch', 'print invalidations and their senders', () => import('./cache/watch.js'), cache).option(
  '--count <n>',
  'exit after this many invalidations',
  integerIn(1, 1e9),
);
command('keys', 'show which keys each member holds and uses', () => import('./commands/keys.js'));
command('doctor', 'diagnose network and configuration', () => import('./commands/doctor.js'));
command('dashboard', 'serve a live view of the services on loopback', () => import('./commands/dashboard.js')).option(
  '--port <port>',
  'TCP port; 0 selects a free one',
  integerIn(0, 65_535),
  6970,
);

function report(error: unknown): number {
  if (error instanceof CommanderError && error.exitCode === 0) return Exit.ok;
  if (error instanceof CommandError && error.message === '') return error.exitCode;
  // Commander has printed its own message.
  if (!(error instanceof CommanderError)) printError(`error: ${messageOf(error)}`);
  // Parsing may have stopped before it reached the flag.
  if (process.argv.includes('--json')) print(toJson({ error }));
  if (error instanceof CommandError) return error.exitCode;
  const isUsage = error instanceof Error && USAGE_ERRORS.includes(error.name);
  return isUsage ? Exit.usage : Exit.failed;
}

stderr.on('error', () => undefined);
stdout.on('error', (error: NodeJS.ErrnoException) => {
  if (error.code === 'EPIPE') return;
  printError(`error: Cannot write the output: ${error.message}`);
  process.once('exit', () => {
    process.exitCode = Exit.failed;
  });
});
await program.parseAsync().catch((error: unknown) => {
  process.exitCode = report(error);
});
