import { describe, expect, it } from 'vitest';
import { CACHE_OPTIONS } from '../../../lib/cache/base/cache-options.js';
import { MODULE_OPTION_PATHS } from '../../../lib/nest/options/gwyh.module-options.js';
import { resolveSettings } from '../../../lib/runtime/config/node-settings.js';
import { readOptions } from '../../../lib/runtime/config/option-reader.js';
import {
  BACKOFF_OPTIONS,
  MODULE_EXTRAS,
  MODULE_OPTIONS,
  NODE_OPTION_PATHS,
  variableOf,
  VARIABLES,
} from '../../../lib/runtime/config/option-table.js';
import { checkedRows, code } from './markdown-tables.js';

const rows = checkedRows('reference/options.md', 'options').map(([option, variables, fallback, values]) => ({
  option: code(option),
  variables: [...(variables.match(/GWYH_\w+/g) ?? [])],
  fallback,
  range: /^(\d+) to (\d+)$/.exec(values)?.slice(1).map(Number),
}));

const resolve = (environment = {}) => ({
  ...resolveSettings({}, environment),
  ...readOptions({ ...MODULE_OPTIONS, ...BACKOFF_OPTIONS, ...MODULE_EXTRAS }, {}, environment),
});

describe('docs/reference/options.md', () => {
  it('lists every option and variable once', () => {
    const options = [...NODE_OPTION_PATHS, ...MODULE_OPTION_PATHS, ...Object.keys(MODULE_EXTRAS), 'name'];
    expect(rows.map(row => row.option).toSorted()).toEqual(options.toSorted());
    expect(rows.flatMap(row => row.variables).toSorted()).toEqual(VARIABLES.toSorted());
  });

  it('lists every option of the cache once', () => {
    const listed = checkedRows('reference/options.md', 'cache options').flatMap(([names]) => names.match(/\w+/g) ?? []);
    expect(listed.toSorted()).toEqual([...Object.keys(CACHE_OPTIONS), 'transactions'].toSorted());
  });

  it.each(rows.filter(row => row.fallback.startsWith('`')))('has the default of $option', row => {
    expect(row.variables).toEqual([variableOf(row.option)]);
    expect(resolve({ [row.variables[0]]: code(row.fallback) })).toEqual(resolve());
  });

  it.each(rows.filter(row => row.range))('has the range of $option', ({ variables: [variable], range }) => {
    const [min, max] = range!;
    const read = (value: number) => resolve({ GWYH_MAX_MESSAGE_BYTES: '1024', [variable]: String(value) });
    expect(read(min)).not.toEqual(read(max));
    expect(() => read(min - 1)).toThrow(variable);
    expect(() => read(max + 1)).toThrow(variable);
  });
});
