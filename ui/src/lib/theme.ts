// The colour theme follows the system until the user chooses the other one.
import { storedText } from './storage';

const stored = storedText('localStorage', 'theme');
const root = document.documentElement;

export function applyStoredTheme() {
  root.dataset.theme = stored.get();
}

export function toggleTheme() {
  const system = matchMedia('(prefers-color-scheme: dark)').matches ? 'dark' : 'light';
  const next = (root.dataset.theme || system) === 'dark' ? 'light' : 'dark';
  root.dataset.theme = next === system ? '' : next;
  stored.set(root.dataset.theme);
}
