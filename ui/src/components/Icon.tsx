// Outline icons on a grid of 24 by 24 units. They are decoration: the control around them carries the name.

const circle = (x: number, y: number, r: number) =>
  `M${x - r} ${y}a${r} ${r} 0 1 0 ${2 * r} 0a${r} ${r} 0 1 0 ${-2 * r} 0`;

const outlines = {
  image: 'M12 3l8 4.5v9L12 21l-8-4.5v-9zM4 7.5l8 4.5 8-4.5M12 12v9',
  chart: `${circle(12, 12, 6.5)}${circle(12, 12, 1.5)}M12 2.5v8M12 13.5v8M3.8 7.2l6.9 4M13.3 12.8l6.9 4M3.8 16.8l6.9-4M13.3 11.2l6.9-4`,
  cache: 'M12 4l8 4-8 4-8-4zM4 12l8 4 8-4M4 16l8 4 8-4',
  artifact: 'M6 3h8l5 5v13H6zM13.5 3v5.5H19M9.5 13h6M9.5 16.5h6',
  search: `${circle(10.5, 10.5, 6.5)}M15.5 15.5l5 5`,
  star: 'M12 3.5l2.7 5.6 6 .8-4.4 4.3 1.1 6-5.4-2.9-5.4 2.9 1.1-6L3.3 9.9l6-.8z',
  bookmark: 'M6.5 4h11v16.5L12 16.5l-5.5 4z',
  tag: 'M4 4h7.5l9 9-7.5 7.5-9-9zM8.5 8.5h.01',
  download: 'M12 4v11M7.5 10.5L12 15l4.5-4.5M5 19.5h14',
  copy: 'M9 9h11v11H9zM5.5 15H4V4h11v1.5',
  check: 'M5 12.5l4.5 4.5L19 7.5',
  trash: 'M4.5 7h15M9.5 7V4h5v3M6.5 7l1 13h9l1-13M10.5 11v5M13.5 11v5',
  compare: 'M4 8h15M15.5 4.5L19 8l-3.5 3.5M20 16H5M8.5 12.5L5 16l3.5 3.5',
  signature: 'M4 20l1-4.5L16 4.5 19.5 8l-11 11zM13.5 7l3.5 3.5M13 20h7',
  key: `${circle(8, 15.5, 4.5)}M11.2 12.3L20 3.5M16.5 7l3 3`,
  user: `${circle(12, 8, 4)}M4.5 20.5c1-7.5 14-7.5 15 0`,
  team: `${circle(9, 8.5, 3.5)}M2.5 20c.8-7 12.2-7 13 0M15.5 5.3a3.5 3.5 0 0 1 0 6.4M18 15.2c2 .8 3.2 2.4 3.5 4.8`,
  robot: 'M5 8.5h14V19.5H5zM12 8.5V4.5M9.5 13v1.5M14.5 13v1.5M2 12.5v3M22 12.5v3',
  lock: 'M5.5 11h13v9.5h-13zM8.5 11V7.5a3.5 3.5 0 0 1 7 0V11',
  theme: 'M10.5 3.8a8.3 8.3 0 1 0 9.7 9.7 7 7 0 0 1-9.7-9.7z',
  alert: 'M12 4l9 16H3zM12 10v4.5M12 17.3h.01',
  shield: 'M12 3l7.5 3v5.5c0 4.5-3 8-7.5 9.5-4.5-1.5-7.5-5-7.5-9.5V6zM12 8v4.5M12 15.5h.01',
  clock: `${circle(12, 12, 8.5)}M12 7.5V12l3 2`,
  plus: 'M12 5v14M5 12h14',
  refresh: 'M19.5 12a7.5 7.5 0 1 1-2.4-5.5L19.5 9M19.5 4v5h-5',
  down: 'M7 10l5 5 5-5',
  left: 'M14.5 6l-6 6 6 6',
  right: 'M9.5 6l6 6-6 6',
};

export type IconName = keyof typeof outlines;

export function Icon({ name }: { name: IconName }) {
  return (
    <svg class="icon" viewBox="0 0 24 24" aria-hidden="true">
      <path d={outlines[name]} />
    </svg>
  );
}
