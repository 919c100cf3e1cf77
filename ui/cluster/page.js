// Entry point of the cluster page. Polls /v2/_hansa/cluster, renders the response and flags stale data.
import {durationText} from './meaning.js';
import {byId, setText, show} from './sections.js';

// A relative URL would inherit credentials from the page's URL, and fetch() rejects URLs with credentials.
const source = location.origin + new URL('../v2/_hansa/cluster', import.meta.url).pathname;
const interval = 2000; // Milliseconds between polls.
const refusedInterval = 30000; // Used after a 401 or 403, because each poll costs the node a password check.
const requestTimeout = 5000; // Milliseconds.

let shownAt = null; // Time of the last successful poll, or null.
let failure = null; // {message, login} if the last poll failed.

const clockText = (time) => new Date(time).toLocaleTimeString();

function showConnection() {
  const banner = byId('connection');
  const state = failure ? (failure.login ? 'login' : 'stale') : shownAt ? 'live' : 'connecting';
  document.body.dataset.state = state;
  banner.hidden = failure === null;
  if (failure) {
    setText(banner.querySelector('strong'), failure.message);
    const old = shownAt ? `The data below is from ${clockText(shownAt)}.` : 'No data yet.';
    setText(banner.querySelector('span'), old);
    banner.querySelector('a').hidden = !failure.login;
  }
  const seconds = shownAt ? Math.round((Date.now() - shownAt) / 1000) : 0;
  const age = seconds < 1 ? 'just now' : `${durationText(seconds)} ago`;
  const placeholder = failure ? 'no data' : 'connecting';
  setText(byId('age'), shownAt ? `${failure ? 'stale, ' : 'live, '}updated ${age}` : placeholder);
}

function fail(message, login = false) {
  failure = {message, login};
}

// The X-ZOT-API-CLIENT header keeps the browser from prompting for a password on every poll. The page shows a login
// link instead, which reloads it and triggers the prompt.
async function poll() {
  let response;
  let status;
  try {
    response = await fetch(source, {
      cache: 'no-store', credentials: 'same-origin', signal: AbortSignal.timeout(requestTimeout),
      headers: {'Accept': 'application/json', 'X-ZOT-API-CLIENT': 'zot-ui'},
    });
    if (response.ok) status = await response.json();
  } catch {
    return fail('This node does not answer.');
  }
  if (response.status === 401) return fail('You must log in to see the cluster.', true);
  if (response.status === 403) return fail('You do not have permission to see the cluster.', true);
  if (!response.ok) return fail(`This node responded with status ${response.status}.`);
  try {
    show(status);
  } catch (error) {
    console.error(error);
    return fail('This page does not understand the response of the node. Reload the page.');
  }
  shownAt = Date.now();
  failure = null;
}

async function run() {
  while (true) {
    if (!document.hidden) await poll();
    showConnection();
    await new Promise((resolve) => setTimeout(resolve, failure?.login ? refusedInterval : interval));
  }
}

document.addEventListener('visibilitychange', () => {
  if (!document.hidden) poll().then(showConnection);
});
setInterval(showConnection, 1000);
run();
