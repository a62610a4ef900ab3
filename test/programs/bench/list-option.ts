import { UsageError } from '../../support/processes/program.js';

/** The values of `--name a,b` or `--name=a,b`; undefined when it is not given. */
export function listOption(args: readonly string[], name: string): string[] | undefined {
  const position = args.findIndex(arg => arg === name || arg.startsWith(`${name}=`));
  if (position < 0) return undefined;
  const value = args[position]!.includes('=') ? args[position]!.split('=')[1] : args[position + 1];
  return value?.split(',');
}

/** The same for numbers of nodes. Throws a UsageError when one of them is none, or less than a number. */
export function nodesOption(args: readonly string[], least: number): number[] | undefined {
  return listOption(args, '--nodes')?.map(text => {
    const nodes = Number(text);
    if (Number.isInteger(nodes) && nodes >= least) return nodes;
    throw new UsageError(`--nodes is ${text}: give whole numbers from ${least} on, as in --nodes 10,100.`);
  });
}

/** The choices that `--name a,b` names, or all of them. Throws a UsageError for any other name. */
export function choicesOption<Name extends string>(
  args: readonly string[],
  name: string,
  choices: readonly Name[],
): readonly Name[] {
  const wanted = listOption(args, name) ?? choices;
  const unknown = wanted.find(each => !choices.includes(each as Name));
  if (unknown !== undefined) throw new UsageError(`${name} names "${unknown}": give some of ${choices.join(',')}.`);
  return choices.filter(each => wanted.includes(each));
}

/** The value of `--name 5`; undefined when it is not given. Throws a UsageError unless it is a whole number from 1 on. */
export function countOption(args: readonly string[], name: string): number | undefined {
  const text = listOption(args, name)?.join(',');
  if (text === undefined) return undefined;
  if (/^[1-9]\d*$/.test(text)) return Number(text);
  throw new UsageError(`${name} is ${text}: give a whole number from 1 on.`);
}
