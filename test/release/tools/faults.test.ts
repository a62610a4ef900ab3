// Causes one fault at a time in a real cluster, and looks for it wherever an operator would. Needs promtool.
import { execFileSync } from 'node:child_process';
import { rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { beforeAll, expect, inject, it, vi } from 'vitest';
import { cutOffTexts, DIST, errors, page, screenshots, site } from '../../system/tools/browser.js';

/** The alerts wait for minutes, so Prometheus sees each second of the test as a minute. */
const SCRAPE_MS = 1_000;
/** Ages are stretched less, so that a stall of the machine makes no backlog look old. */
const AGE_FACTOR = 10;
const SCRAPES = 22;

const WINDOWS = [
  { width: 1_440, height: 900 },
  { width: 1_024, height: 768 },
];

beforeAll(() => {
  const link = join(inject('app'), 'node_modules/prom-client');
  symlinkSync(join(DIST, '../node_modules/prom-client'), link);
  return () => rmSync(link);
});

async function startCluster(fault) {
  const start = async (service, env) => {
    const program = site.run([process.execPath, 'billing.mjs', service, fault], env);
    return Object.assign(program, JSON.parse(await program.prints(/^\{"id".*\n/m)));
  };
  const seed = await start('billing');
  const env = { GWYH_PEERS: seed.address };
  return { env, instances: [seed, ...(await Promise.all([start('billing', env), start('shop', env)]))] };
}

/** Scrapes each instance once a second, and returns promtool's input series. */
async function record(instances) {
  for (let i = 0; i < SCRAPES; i++) {
    for (const { child } of instances) child.stdin.write('\n');
    await delay(SCRAPE_MS);
  }
  await vi.waitUntil(() => instances.every(({ values }) => values.length > SCRAPES), 30_000);
  const samples = new Map();
  for (const { address, values } of instances) {
    values.slice(1).forEach((text, scrape) => {
      for (const [, name, labels, value] of text.matchAll(/^(\w+)\{(.*)\} (\S+)$/gm)) {
        const series = `${name}{job="app",instance="${address}",${labels}}`;
        if (!samples.has(series)) samples.set(series, Array(SCRAPES).fill('_'));
        samples.get(series)[scrape] = name.endsWith('_oldest_seconds') ? value * AGE_FACTOR : value;
      }
    });
  }
  return [...samples].map(([series, values]) => ({ series, values: values.join(' ') }));
}

/** Throws promtool's report unless exactly these alerts have fired, each given as its name and any pattern. */
function expectAlerts(series, alerts) {
  const fired = `max_over_time(ALERTS{alertstate="firing"}[${SCRAPES}m])`;
  const samples = alerts.map(([name, pattern]) => ({
    labels: `{alertname="${name}"${pattern ? `,pattern="${pattern}"` : ''}}`,
    value: 1,
  }));
  const check = {
    expr: `group by (alertname, pattern) (${fired})`,
    eval_time: `${SCRAPES - 1}m`,
    exp_samples: samples,
  };
  const file = join(inject('app'), 'alerts.test.json');
  const tests = [{ interval: '1m', input_series: series, promql_expr_test: [check] }];
  writeFileSync(file, JSON.stringify({ rule_files: [join(DIST, '../docs/operations/deployment/alerts.yaml')], tests }));
  execFileSync('promtool', ['test', 'rules', file], { stdio: 'pipe' });
}

/** Runs a cluster with the fault, checks its alerts, and selects the service in the dashboard. Returns what `services` prints. */
async function observe(fault, service, alerts) {
  const { env, instances } = await startCluster(fault);
  await page.goto(await site.cli(['dashboard', '--port', '0', '--timeout', '60s'], env).prints(/http:\S+/));
  const series = await record(instances);
  expectAlerts(series, alerts);
  expect(JSON.stringify(series)).not.toMatch(/customer-7|declined/);
  const [plain, json] = await Promise.all(
    [[], ['--json']].map(flags => site.cli(['services', '--timeout', '30s', ...flags], env).ended),
  );
  await page.click(`#boxes [data-key=${service}]`);
  for (const size of WINDOWS) {
    await page.setViewportSize(size);
    await screenshots(`fault-${fault}-${size.width}`);
    expect(await cutOffTexts()).toEqual([]);
  }
  return { table: plain.stdout, services: json.values[0].services };
}

const shownProblems = () => page.locator('#service-problems li').allTextContents();

const AGEING = ['GwyhBacklogAgeing', 'invoice.due'];
const GIVEN_UP = ['GwyhEventsGivenUp', 'invoice.due'];

it.each([
  {
    fault: 'throwing',
    service: 'billing',
    problem: 'failing handler for invoice.due',
    row: /invoice\.due .* \d+ failed$/m,
    alerts: [GIVEN_UP, ['GwyhHandlersFailing']],
    error: /Error: The card was declined\.\s*handles invoice\.due .* ago on .*[0-9a-f]{32}:g\d+\s*$/,
    more: /^billing +handles invoice\.due .* [0-9a-f]{32}:g\d+ +Error: The card was declined\.$/m,
  },
  {
    fault: 'hung',
    service: 'billing',
    problem: 'stuck handler for invoice.due',
    row: /^shop +invoice\.due +- +billing +\d{3,} +\d\ds /m,
    alerts: [AGEING, ['GwyhHandlerStuck', 'invoice.due']],
  },
  {
    fault: 'absent',
    service: 'shop',
    problem: 'absent service ledger for invoice.due',
    row: /^shop +invoice\.due +ledger .* \d+ noMember$/m,
    alerts: [GIVEN_UP],
    error: /^\s*Given up \(noMember\)/,
  },
  {
    fault: 'misspelt',
    service: 'shop',
    problem: 'no handler for invoice.deu',
    row: /^shop +invoice\.deu +- +- +0 +- +0 +\d{3,} +0$/m,
    alerts: [['GwyhEventsUnhandled', 'invoice.deu']],
  },
  {
    fault: 'overloaded',
    service: 'billing',
    problem: 'too few workers for invoice.due',
    row: /^shop +invoice\.due +- +billing +\d{3,} +\d\ds /m,
    alerts: [AGEING],
  },
  {
    fault: 'busy-key',
    service: 'billing',
    problem: 'busy key "customer-7" for invoice.due',
    row: /^shop +invoice\.due +- +billing +[01] +\d\ds /m,
    more: /^shop +invoice\.due +- +billing +(\d{3,}) +"customer-7" with \1$/m,
    alerts: [AGEING],
  },
])(
  'shows the fault $fault in services, the dashboard and the alerts',
  async ({ fault, service, problem, row, more = row, error = /^$/, alerts }) => {
    const { table, services } = await observe(fault, service, alerts);
    expect(table).toMatch(row);
    expect(table).toMatch(more);
    expect(table).toMatch(new RegExp(`^${service} .*${problem}`, 'm'));
    expect(services.find(({ name }) => name === service).problems[0].text).toBe(problem);
    await expect.poll(shownProblems).toContain(problem);
    expect(await page.textContent('#errors')).toMatch(error);
    expect((await page.textContent('#given-up')) !== '0').toBe(alerts.includes(GIVEN_UP));
    expect(await page.textContent('#deliveries')).toContain(problem.split(' ').at(-1));
    expect(errors).toEqual([]);
  },
);

it('shows nothing for a healthy cluster', async () => {
  const { table, services } = await observe('none', 'billing', []);
  expect(table).toContain('handles invoice.due');
  expect(services).toMatchObject([{ problems: [] }, { problems: [] }]);
  expect(await page.locator('#boxes [data-level=ok]').count()).toBe(2);
  expect(await shownProblems()).toEqual([]);
  expect(table + (await page.textContent('#patterns'))).not.toContain('gwyh:');
  expect(JSON.stringify(services)).toContain('gwyh:socket.io:senders');
  await page.check('#internal');
  await expect.poll(() => page.textContent('#patterns')).toContain('gwyh:socket.io:senders');
  expect(errors).toEqual([]);
});
