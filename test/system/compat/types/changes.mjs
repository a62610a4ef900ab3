// Changes to a small package, which show that the comparison reports what breaks users' code and nothing else.

export const DECLARATIONS = `
export interface Member { readonly id: string; state: 'up' | 'down'; zone?: string }
export interface Options { handlers?: 'all' | 'explicit'; limits?: { bytes?: number }; peers?: string[] }
export type Events = { up: (member: Member) => void };
export type MetricName = 'sent' | 'lost';
export type Result = { value: string } | { error: Error };
declare class Node {
  private state;
  /** @internal */
  pump(): void;
  label: string;
  constructor(options?: Options);
  ready(timeout: number | string): Promise<void>;
  members(): Promise<Member[]>;
  metrics(): Record<MetricName, number> & Record<string, number>;
  ask(): Result;
  send<Data extends object>(data: Data): Data;
  publish<Name>(name: Name & string): void;
  watch(listener: (count: number) => void): void;
  on<Event extends keyof Events>(event: Event, listener: Events[Event]): void;
  find(id: string): Member;
  find(index: number): Member;
}
export { Node };
export declare function connect(node: Node): void;
`;

/** The text to replace, its replacement, and the expected problem if there is one. */
export const CHANGES = [
  ['zone?: string', 'zone?: string; load?: number'],
  ["'explicit'", "'explicit' | 'none'"],
  ['peers?: string[]', 'peers?: readonly string[]'],
  ['private state;', '#private; drain(): void;'],
  ['pump(): void', 'pump(now: number): void'],
  ['number | string)', 'number | string | Date, signal?: AbortSignal)'],
  ['(count: number)', '(count: number, total: number)'],
  ['<Data extends object>(data: Data): Data', '<T>(data: T): T'],
  ['find(id: string): Member;\n  find(index: number)', 'find(key: string | number)'],

  ['zone?: string', 'zone?: string; load: number', 'Member.load is new and must be optional'],
  ['; zone?: string', '', 'Member.zone was removed'],
  ['zone?: string', 'zone: string', 'Member.zone is no longer optional'],
  ['id: string;', 'id?: string;', 'Member.id became optional'],
  ["'down'", "'down' | 'slow'", 'Member.state now includes "slow"'],
  [" | 'explicit'", '', 'Options.handlers no longer includes "explicit"'],
  ['bytes?: number', 'size?: number', 'Options.limits.bytes was removed'],
  ['=> void };', '=> void; slow?: () => void };', 'Events.slow is a new key'],
  ["'lost'", "'lost' | 'late'", 'MetricName now includes "late"'],
  ['<MetricName,', "<MetricName | 'late',", 'Node.metrics() result.late is new and must be optional'],
  [' & Record<string, number>', '', 'Node.metrics() result[string] was removed'],
  ['value: string', 'value: string; tries: number', 'Result.tries is new and must be optional'],
  ['label: string', 'readonly label: string', 'Node.label became read-only'],
  ['private state;', 'private other;', 'Node.other is a new private name'],
  ['ask()', 'private ask()', 'Node.ask was removed'],
  ['options?: Options', 'options: Options', 'new Node() requires more arguments'],
  ['number | string)', 'number)', 'Node.ready() parameter timeout no longer includes string'],
  ['timeout: number | string', '', 'Node.ready() parameter timeout was removed'],
  ['Promise<Member[]>', 'Promise<readonly Member[]>', 'Node.members() result changed'],
  ['extends object', 'extends Date', 'Node.send() type parameter Data changed'],
  ['Name & string', 'Name & number', 'Node.publish() parameter name changed from string to number'],
  ['count: number', 'count: number | null', 'parameter count now includes null'],
  ['find(index: number): Member;', '', 'Node.find() parameter index changed from number to string'],
  ['export { Node }', 'export type { Node }', 'Node is no longer exported as a value'],
  ['export declare function', 'declare function', 'connect is no longer exported'],
];
