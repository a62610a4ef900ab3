import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { inject, vi } from 'vitest';

export const KEY = `hex:${'ab'.repeat(32)}`;
export const OTHER_KEY = `hex:${'cd'.repeat(32)}`;

export class Program {
  stdout = '';
  stderr = '';
  code;
  readonly child;
  readonly ended;

  constructor([command, ...args], env = {}) {
    const { PATH, NODE_COMPILE_CACHE } = process.env;
    this.child = spawn(command, args, { cwd: inject('app'), env: { PATH, NODE_COMPILE_CACHE, ...env } });
    for (const name of ['stdout', 'stderr']) this.child[name].on('data', chunk => (this[name] += chunk));
    this.ended = once(this.child, 'close').then(([code]) => Object.assign(this, { code }));
  }

  get values() {
    return this.stdout
      .split('\n')
      .slice(0, -1)
      .filter(line => /^[[{"\d]/.test(line))
      .map(line => JSON.parse(line));
  }

  prints(pattern) {
    return vi.waitFor(() => {
      const match = pattern.exec(this.stdout + this.stderr);
      if (match === null) throw new Error(`${pattern} is not in:\n${this.stdout}${this.stderr}`);
      return match[0];
    }, 60_000);
  }
}

/** The processes of one cluster, on loopback or in a network namespace. */
export class Site {
  private readonly programs = [];
  private readonly env = { GWYH_KEYS: KEY, GWYH_BIND: '127.0.0.1:0', GWYH_PEERS: '[]' };
  private prefix = [];

  /** Moves to new namespaces, with the addresses 10.9.0.x and a name server that never answers. */
  async isolate() {
    const holder = this.run(['unshare', '-rnm', 'sh', '-c', 'echo entered; exec cat']);
    await holder.prints(/entered/);
    this.prefix = ['nsenter', '-t', String(holder.child.pid), '-U', '-n', '-m', '--preserve-credentials', '--wd'];
    this.env.GWYH_BIND = '10.9.0.100:0';
    this.shell(`ip link set lo up; ip address add 10.9.0.1/24 dev lo
      printf 'nameserver 10.9.0.53\\noptions timeout:2 attempts:1' > resolv.conf; mount --bind resolv.conf /etc/resolv.conf
      echo 'hosts: dns' > nsswitch.conf; mount --bind nsswitch.conf /etc/nsswitch.conf
      nft 'add table ip test; add chain ip test incoming { type filter hook input priority 0; }'`);
    this.drop('ip daddr 10.9.0.53');
  }

  drop(match) {
    this.shell(`nft 'add rule ip test incoming ${match} drop'`);
  }

  /** The first instance is the seed of everything else. */
  async start(first, ...others) {
    const start = async env => {
      const program = this.run([process.execPath, 'instance.mjs'], env);
      return Object.assign(program, JSON.parse(await program.prints(/^\{"id".*\n/m)));
    };
    const seed = await start(first);
    this.env.GWYH_PEERS = seed.address;
    return [seed, ...(await Promise.all(others.map(start)))];
  }

  /** Starts one process of fleet.mjs per list of members. Their traffic begins with `startTraffic()`. */
  async startFleet([first, ...others]) {
    const start = async members => {
      const program = this.run([process.execPath, 'fleet.mjs', JSON.stringify(members)]);
      return Object.assign(program, { nodes: JSON.parse(await program.prints(/^\[\{"id".*\n/m)) });
    };
    const seed = await start(first);
    this.env.GWYH_PEERS = seed.nodes[0].address;
    return [seed, ...(await Promise.all(others.map(start)))];
  }

  startTraffic() {
    for (const { child, nodes } of this.programs) if (nodes) child.stdin.write('go\n');
  }

  cli(args, env = {}) {
    return this.run([join(inject('app'), 'nestjs-gwyh'), ...args], env);
  }

  run(command, env = {}) {
    this.programs.push(new Program([...this.prefix, ...command], { ...this.env, ...env }));
    return this.programs.at(-1);
  }

  async close() {
    for (const { child } of this.programs) child.kill('SIGTERM');
    await Promise.all(this.programs.map(({ ended }) => ended));
  }

  private shell(script) {
    if (this.prefix.length === 0) throw new Error('Call isolate() first.');
    execFileSync(this.prefix[0], [...this.prefix.slice(1), 'sh', '-ec', script]);
  }
}
