import { createStore } from '../lib/store';

const visibleMs = 5000;
const message = createStore('');
let timer: number | undefined;

/** Shows a short message for a moment, and has screen readers announce it. */
export function toast(text: string) {
  message.set(text);
  clearTimeout(timer);
  timer = window.setTimeout(() => message.set(''), visibleMs);
}

export function Toasts() {
  const text = message.use();
  return (
    <div class="toasts" role="status">
      {text && <p>{text}</p>}
    </div>
  );
}
