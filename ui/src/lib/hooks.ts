import { useEffect, useState } from 'preact/hooks';

const typingPauseMs = 120;

export function useTitle(title: string) {
  useEffect(() => {
    document.title = `${title} · Hansa`;
  }, [title]);
}

/** Returns `text` once it has stopped changing for a moment. */
export function useDebounced(text: string): string {
  const [settled, setSettled] = useState(text);
  useEffect(() => {
    const timer = setTimeout(() => setSettled(text), typingPauseMs);
    return () => clearTimeout(timer);
  }, [text]);
  return settled;
}

/** Calls `action` every `ms` milliseconds. Does nothing while `ms` is undefined. */
export function useInterval(action: () => void, ms: number | undefined) {
  useEffect(() => {
    if (ms === undefined) return;
    const timer = setInterval(action, ms);
    return () => clearInterval(timer);
  }, [ms]);
}

/** Tracks an operation that the user starts, such as the submission of a form. */
export function useAction<Arguments extends unknown[]>(action: (...values: Arguments) => Promise<void>) {
  const [busy, setBusy] = useState(false);
  const [error, setError] = useState<Error>();
  async function run(...values: Arguments) {
    if (busy) return;
    setBusy(true);
    setError(undefined);
    try {
      await action(...values);
    } catch (thrown) {
      setError(thrown as Error);
    } finally {
      setBusy(false);
    }
  }
  return { run, busy, error };
}
