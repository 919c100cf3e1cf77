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
