/** A value that outlasts a reload. If the browser forbids storage, it lasts as long as the page. */
export class Stored<Value> {
  readonly #area: 'localStorage' | 'sessionStorage';
  readonly #key: string;
  #fallback: Value | undefined;

  constructor(area: 'localStorage' | 'sessionStorage', name: string) {
    this.#area = area;
    // A proxy may serve several clusters below one origin.
    this.#key = `rollcall ${name} ${new URL('.', location.href).pathname}`;
  }

  get value(): Value | undefined {
    try {
      return (
        this.#fallback ?? (JSON.parse(window[this.#area].getItem(this.#key) ?? 'null') as Value | null) ?? undefined
      );
    } catch {
      return undefined;
    }
  }

  set value(value: Value | undefined) {
    this.#fallback = undefined;
    try {
      if (value === undefined) window[this.#area].removeItem(this.#key);
      else window[this.#area].setItem(this.#key, JSON.stringify(value));
    } catch {
      this.#fallback = value;
    }
  }
}
