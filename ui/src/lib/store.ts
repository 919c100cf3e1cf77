import { useLayoutEffect, useState } from 'preact/hooks';

/** A value outside the component tree. Components that call use() render again when it changes. */
export function createStore<T>(value: T) {
  const listeners = new Set<(value: T) => void>();
  return {
    get: () => value,
    set(next: T) {
      value = next;
      listeners.forEach((listener) => listener(next));
    },
    use(): T {
      const [, notify] = useState(value);
      useLayoutEffect(() => {
        listeners.add(notify);
        notify(value); // A child may have changed the value before this effect ran.
        return () => listeners.delete(notify);
      }, []);
      return value;
    },
  };
}
