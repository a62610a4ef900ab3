/** What the user has selected in a view. It outlasts a reload of the tab. */
export class Selection<Value> {
  private readonly key: string;

  constructor(view: string) {
    // The path tells this dashboard from an earlier one on the same port.
    this.key = location.pathname + view;
  }

  get value(): Value | undefined {
    return JSON.parse(sessionStorage.getItem(this.key) ?? 'null') ?? undefined;
  }

  set value(value: Value) {
    sessionStorage.setItem(this.key, JSON.stringify(value));
  }
}
