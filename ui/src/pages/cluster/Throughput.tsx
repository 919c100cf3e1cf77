// Throughput charts, with the newest sample on the right. Labels are HTML, because the SVG is stretched to fit.
import type { ClusterStatus, Samples } from '../../api/operations';
import { Card } from '../../components/display';
import {
  busiest,
  currentRate,
  known,
  nameOf,
  rateText,
  samplesPerChart,
  sumOfSeries,
  trafficOf,
} from '../../model/cluster';

const width = 600;
const height = 100;
const minAxisTop = 1e6; // Bytes per second. Keeps the page's own polling from looking like a peak.

interface Traffic {
  id: string;
  sent: Samples;
  received: Samples;
}

/** Returns the largest sample, rounded up to 1, 2 or 5 times a power of ten. */
function axisTop(members: Traffic[]): number {
  const most = Math.max(minAxisTop, ...members.flatMap(({ sent, received }) => known([...sent, ...received])));
  const magnitude = 10 ** Math.floor(Math.log10(most));
  return [1, 2, 5, 10].find((factor) => factor * magnitude >= most)! * magnitude;
}

/** Returns the corners of each run of known samples. Unknown samples leave gaps. */
function runsOf(samples: Samples, top: number): [number, number][][] {
  const step = width / samplesPerChart;
  const runs: [number, number][][] = [[]];
  samples.forEach((sample, index) => {
    if (sample === null) return void runs.push([]);
    const right = width - (samples.length - 1 - index) * step;
    const y = Number((height - 1 - (sample / top) * (height - 2)).toFixed(1));
    runs.at(-1)!.push([right - step, y], [right, y]);
  });
  return runs.filter((run) => run.length > 0);
}

function Series({ samples, top, direction }: { samples: Samples; top: number; direction: string }) {
  return (
    <>
      {runsOf(samples, top).map((run, index) => {
        const line = run.map(([x, y]) => `${x} ${y}`).join(' L');
        return (
          <g key={index}>
            <path class={`area ${direction}`} d={`M${run[0]![0]} ${height} L${line} V${height} Z`} />
            <path class={`line ${direction}`} d={`M${line}`} />
          </g>
        );
      })}
    </>
  );
}

function Chart({ name, traffic, top, minutes }: { name: string; traffic: Traffic; top: number; minutes: number }) {
  const now = `sent ${rateText(currentRate(traffic.sent))}, received ${rateText(currentRate(traffic.received))}`;
  return (
    <figure data-chart={traffic.id}>
      <figcaption>
        <strong>{name}</strong>
        <span class="quiet">{now}</span>
      </figcaption>
      <div class="plot">
        <svg
          viewBox={`0 0 ${width} ${height}`}
          preserveAspectRatio="none"
          role="img"
          aria-label={`Throughput of ${name}: ${now}; axis maximum ${rateText(top)}`}
        >
          <path class="grid" d={[0.25, 0.5, 0.75].map((part) => `M0 ${part * height}H${width}`).join('')} />
          <Series samples={traffic.sent} top={top} direction="sent" />
          <Series samples={traffic.received} top={top} direction="received" />
        </svg>
        <span class="detail">{rateText(top)}</span>
      </div>
      <div class="time-axis detail">
        <span>{minutes} min ago</span>
        <span>now</span>
      </div>
    </figure>
  );
}

export function Throughput({ status }: { status: ClusterStatus }) {
  const members = trafficOf(status);
  const charted = busiest(members);
  const top = axisTop(charted);
  const minutes = Math.round((samplesPerChart * (status.history?.step_seconds ?? 0)) / 60);
  const total = {
    id: 'total',
    sent: sumOfSeries(members.map(({ sent }) => sent)),
    received: sumOfSeries(members.map(({ received }) => received)),
  };
  const legend = (
    <p class="legend">
      <span class="sent">sent</span>
      <span class="received">received</span>
    </p>
  );
  return (
    <Card title="Throughput, including traffic between members" aside={legend}>
      <div class="charts card-body">
        {members.length > 1 && <Chart name="All members" traffic={total} top={axisTop([total])} minutes={minutes} />}
        {charted.map((traffic) => (
          <Chart key={traffic.id} name={nameOf(status, traffic.id)} traffic={traffic} top={top} minutes={minutes} />
        ))}
      </div>
      {charted.length < members.length && (
        <p class="card-body quiet">
          These are the {charted.length} busiest of {members.length} members.
        </p>
      )}
    </Card>
  );
}
