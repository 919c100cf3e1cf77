// Throughput charts as inline SVG, with one sample per time step and the newest on the right.
// Labels are HTML elements, because the SVG is stretched to the available width.
import {rateText} from './meaning.js';

const svgNamespace = 'http://www.w3.org/2000/svg';
const width = 600;
const height = 100;
const minTop = 1e6; // Bytes per second. Keeps the page's own polling from looking like a peak.

// Returns the top of the y axis, which is the largest value rounded up to 1, 2 or 5 times a power of ten.
export function topOf(series) {
  let most = minTop;
  for (const values of series) for (const value of values) if (value !== null && value > most) most = value;
  const magnitude = 10 ** Math.floor(Math.log10(most));
  for (const factor of [1, 2, 5, 10]) if (factor * magnitude >= most) return factor * magnitude;
  return most;
}

// Returns the mean of the known values among the last two samples, or null if there are none.
export function newest(values) {
  const known = values.slice(-2).filter((value) => value !== null);
  return known.length ? known.reduce((sum, value) => sum + value, 0) / known.length : null;
}

function shape(name, attributes) {
  const element = document.createElementNS(svgNamespace, name);
  for (const [key, value] of Object.entries(attributes)) element.setAttribute(key, value);
  return element;
}

// Returns each run of known samples as [[x, y], ...]. Unknown samples leave gaps.
function runs(values, steps, top) {
  const step = width / steps;
  const out = [];
  let run = null;
  values.forEach((value, i) => {
    if (value === null) {
      run = null;
      return;
    }
    if (run === null) out.push((run = []));
    const right = width - (values.length - 1 - i) * step;
    const y = height - Math.min(value / top, 1) * (height - 2) - 1;
    run.push([right - step, y], [right, y]);
  });
  return out;
}

function paths(values, steps, top, kind) {
  const out = [];
  for (const run of runs(values, steps, top)) {
    const line = run.map(([x, y]) => `${x.toFixed(1)} ${y.toFixed(1)}`).join(' L');
    const [first, last] = [run[0][0].toFixed(1), run[run.length - 1][0].toFixed(1)];
    out.push(shape('path', {class: `area ${kind}`, d: `M${first} ${height} L${line} L${last} ${height} Z`}));
    out.push(shape('path', {class: `line ${kind}`, d: `M${line}`}));
  }
  return out;
}

function element(name, className, text) {
  const made = document.createElement(name);
  if (className) made.className = className;
  if (text) made.textContent = text;
  return made;
}

// Creates a chart. Its update() takes {name, sent, received, steps, top, minutes}.
export function makeChart(className) {
  const figure = element('figure', className);
  const caption = element('figcaption');
  const name = element('strong');
  const now = element('span', 'quiet');
  caption.append(name, now);
  const plot = element('div', 'plot');
  const upper = element('span', 'axis upper');
  const svg = shape('svg', {viewBox: `0 0 ${width} ${height}`, preserveAspectRatio: 'none', role: 'img'});
  plot.append(svg, upper);
  const axis = element('div', 'axis lower');
  const oldest = element('span');
  axis.append(oldest, element('span', '', 'now'));
  figure.append(caption, plot, axis);
  return {
    figure,
    update(chart) {
      const sent = newest(chart.sent);
      const received = newest(chart.received);
      name.textContent = chart.name;
      now.textContent = `sent ${rateText(sent)}, received ${rateText(received)}`;
      upper.textContent = rateText(chart.top);
      oldest.textContent = `${chart.minutes} min ago`;
      const label = `Throughput of ${chart.name}: ${now.textContent}; axis maximum ${upper.textContent}`;
      svg.setAttribute('aria-label', label);
      const grid = [0.25, 0.5, 0.75].map((part) =>
        shape('line', {class: 'grid', x1: 0, x2: width, y1: part * height, y2: part * height}));
      svg.replaceChildren(...grid, ...paths(chart.sent, chart.steps, chart.top, 'sent'),
        ...paths(chart.received, chart.steps, chart.top, 'received'));
    },
  };
}
