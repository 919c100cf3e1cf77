"""Draws the benchmark charts as SVG files."""

import html
import math
import pathlib

WIDTH, HEIGHT, LEFT, BOTTOM, TOP = 640, 320, 64, 44, 40


def shares_done(file, title, lines):
    """Draws the share of workers that are done over time.

    `lines` is {one of up to four names: the second at which each worker was done, or None if it failed}."""
    colours, width, right = ('#b03030', '#2f6f9f', '#2f8f4f', '#c07020'), 900, 650
    longest = max(end or 1 for ends in lines.values() for end in ends)
    step = next(step for step in (1, 2, 5, 10, 20, 30, 60, 600) if longest <= 10 * step)
    span = step * math.ceil(longest / step)

    def x(second):
        return round(LEFT + second / span * (right - LEFT), 1)

    def y(share):
        return round(HEIGHT - BOTTOM - share * (HEIGHT - BOTTOM - TOP), 1)

    out = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {HEIGHT}" font-family="sans-serif" '
        'font-size="12" role="img" fill="#222">',
        f'<title>{title}</title><rect width="{width}" height="{HEIGHT}" fill="#fff"/>',
        f'<text x="{LEFT}" y="22" font-size="14">{title}</text>',
        f'<text transform="translate(16 {y(0.5)}) rotate(-90)" text-anchor="middle">Workers with their image</text>',
        f'<text x="{x(span / 2)}" y="{HEIGHT - 8}" text-anchor="middle">Seconds</text>',
    ]
    for share in (0, 0.25, 0.5, 0.75, 1):
        out.append(
            f'<path d="M{LEFT} {y(share)}H{right}" stroke="#ddd"/>'
            f'<text x="{LEFT - 6}" y="{y(share) + 4}" text-anchor="end">{share:.0%}</text>'
        )
    for second in range(0, span + 1, step):
        out.append(f'<text x="{x(second)}" y="{y(0) + 18}" text-anchor="middle">{second}</text>')
    for index, (colour, (name, ends)) in enumerate(zip(colours, lines.items())):
        done, top = sorted(end for end in ends if end is not None), TOP + 14 + 48 * index
        steps = ''.join(f'H{x(end)}V{y(count / len(ends))}' for count, end in enumerate(done, 1))
        half = f'half after {done[(len(ends) - 1) // 2]:.0f} s, ' if 2 * len(done) >= len(ends) else ''
        rest = f'all after {done[-1]:.0f} s' if len(done) == len(ends) else f'{len(ends) - len(done)} failed'
        out += [
            f'<path d="M{x(0)} {y(0)}{steps}" fill="none" stroke="{colour}" stroke-width="2"/>',
            f'<text x="{right + 20}" y="{top}" font-size="14" fill="{colour}">&#9679; {html.escape(name)}</text>',
            f'<text x="{right + 36}" y="{top + 17}" fill="#555">{half}{rest}</text>',
        ]
    pathlib.Path(file).write_text('\n'.join([*out, '</svg>', '']))


ROW, NAMES, LEAST, MOST = 26, 330, 1 / 32, 4  # Ratios outside this range are drawn at the edge.


def ratios(file, rows):
    """Draws one row per case, with Hansa's CPU ratio to each server and its target on a logarithmic scale."""
    colours = {'nginx': '#2f8f4f', 'docker-registry': '#2f6f9f', 'zot': '#c07020'}
    width, height = 900, TOP + ROW * len(rows) + BOTTOM

    def x(ratio):
        share = math.log(min(max(ratio, LEAST), MOST) / LEAST) / math.log(MOST / LEAST)
        return NAMES + share * (width - NAMES - 24)

    title = 'CPU time of Hansa relative to other servers'
    out = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {height}" '
        'font-family="sans-serif" font-size="12" role="img">',
        f'<title>{title}</title>',
        f'<rect width="{width}" height="{height}" fill="#fff"/>',
        f'<text x="16" y="22" font-size="14" fill="#222">{title}</text>',
    ]
    for step in range(int(math.log2(LEAST)), int(math.log2(MOST)) + 1):
        value, ink = 2**step, '#888' if step == 0 else '#e4e4e4'
        out.append(f'<line x1="{x(value):.1f}" x2="{x(value):.1f}" y1="{TOP}" y2="{height - BOTTOM}" stroke="{ink}"/>')
        name = f'{value:g}' if step >= 0 else f'1/{2**-step}'
        out.append(
            f'<text x="{x(value):.1f}" y="{height - BOTTOM + 16}" text-anchor="middle" fill="#444">{name}</text>'
        )
    for index, row in enumerate(rows):
        y = TOP + ROW * (index + 0.5)
        out.append(f'<text x="16" y="{y + 4:.1f}" fill="#222">{row["case"]}</text>')
        for column, ratio in row['ratios'].items():
            bar = ratio['bar']
            if bar:
                out.append(
                    f'<line x1="{x(bar):.1f}" x2="{x(bar):.1f}" y1="{y - 9:.1f}" y2="{y + 9:.1f}" '
                    f'stroke="{colours[column]}" stroke-width="2"/>'
                )
            out.append(
                f'<circle cx="{x(ratio["cpu"]):.1f}" cy="{y:.1f}" r="5" fill="{colours[column]}">'
                f'<title>{row["case"]}: {ratio["cpu"]:.2f} of {column}</title></circle>'
            )
    legend = '  '.join(
        f'<tspan fill="{colour}">&#9679;</tspan> {name}'
        for name, colour in colours.items()
        if any(name in row['ratios'] for row in rows)
    )
    out.append(
        f'<text x="16" y="{height - 8}" fill="#222">Relative to {legend}; '
        'a line of the same colour marks the target</text>'
    )
    pathlib.Path(file).write_text('\n'.join([*out, '</svg>', '']))


def advantages(file, rows, tie):
    """Draws one bar per summary.Row on a logarithmic scale: to the right if Hansa wins, and to the left if it loses."""
    width, names, label, row_height, top = 900, 430, 100, 38, 58
    height = top + row_height * len(rows) + 34
    steps = [math.log2(row.advantage) for row in rows]
    least, most = math.floor(min(-1, *steps)), math.ceil(max(1, *steps))

    def x(step):
        return names + label + (step - least) / (most - least) * (width - names - 2 * label)

    title = 'Hansa compared with other servers'
    out = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {height}" '
        'font-family="sans-serif" font-size="13" role="img">',
        f'<title>{title}</title>',
        f'<rect width="{width}" height="{height}" fill="#fff"/>',
        f'<text x="16" y="28" font-size="17" fill="#222">{title}</text>',
        f'<text x="{x(0) - 8:.1f}" y="{top - 10}" text-anchor="end" fill="#b85c10">&#8592; Hansa is worse</text>',
        f'<text x="{x(0) + 8:.1f}" y="{top - 10}" fill="#2f6f9f">Hansa is better &#8594;</text>',
    ]
    for index, (row, step) in enumerate(zip(rows, steps)):
        y = top + row_height * index
        colour = '#777' if abs(step) < math.log2(tie) else '#2f6f9f' if step > 0 else '#b85c10'
        if index % 2 == 0:
            out.append(f'<rect x="8" y="{y}" width="{width - 16}" height="{row_height}" fill="#f4f5f7"/>')
        out += [
            f'<text x="16" y="{y + 16}" fill="#222">{html.escape(row.case)}</text>',
            f'<text x="16" y="{y + 31}" font-size="12" fill="#666">compared with '
            f'{html.escape(row.peer.replace("`", ""))}</text>',
            f'<rect x="{min(x(0), x(step)):.1f}" y="{y + 10}" width="{abs(x(step) - x(0)):.1f}" '
            f'height="18" fill="{colour}"/>',
            f'<text x="{x(step) + (6 if step > 0 else -6):.1f}" y="{y + 24}" '
            f'text-anchor="{"start" if step > 0 else "end"}" '
            f'fill="{colour}">{row.verdict}</text>',
        ]
    out.append(f'<line x1="{x(0):.1f}" x2="{x(0):.1f}" y1="{top - 22}" y2="{height - 34}" stroke="#444"/>')
    out.append(f'<text x="16" y="{height - 12}" font-size="12" fill="#666">The scale is logarithmic.</text>')
    pathlib.Path(file).write_text('\n'.join([*out, '</svg>', '']))


def costs_by_size(file, panels, names, format_figure):
    """Draws one small chart for each entry of `panels`, which is {title: {one of up to four names: {images: cost}}}."""
    columns, width, height, inner_width, inner_height = 4, 230, 120, 150, 66
    colours = dict(zip(names, ('#2f6f9f', '#c07020', '#2f8f4f', '#8f4f9f')))
    sizes = sorted({size for lines in panels.values() for points in lines.values() for size in points})
    span = math.log(sizes[-1] / sizes[0]) or 1
    whole = columns * width, TOP + height * math.ceil(len(panels) / columns)
    title = 'Cost against the number of images, which is on a logarithmic scale'
    legend = ' '.join(f'<tspan fill="{colour}">&#9679; {name}</tspan>' for name, colour in colours.items())
    out = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {whole[0]} {whole[1]}" '
        'font-family="sans-serif" font-size="11" role="img">',
        f'<title>{title}</title>',
        f'<rect width="{whole[0]}" height="{whole[1]}" fill="#fff"/>',
        f'<text x="12" y="22" font-size="14" fill="#222">{title}: {legend}</text>',
    ]
    for index, (name, lines) in enumerate(panels.items()):
        top = max(cost for points in lines.values() for cost in points.values()) or 1
        out += [
            f'<g transform="translate({index % columns * width + 50} '
            f'{TOP + index // columns * height + 26})" fill="#444">',
            f'<text x="-38" y="-12" font-size="12" fill="#222">{html.escape(name)}</text>',
            f'<path d="M0 0V{inner_height}H{inner_width}" fill="none" stroke="#bbb"/>',
            f'<text x="-6" y="4" text-anchor="end">{format_figure(top)}</text>',
            f'<text x="-6" y="{inner_height + 2}" text-anchor="end">0</text>',
            f'<text y="{inner_height + 14}">{sizes[0]:,}</text>',
            f'<text x="{inner_width}" y="{inner_height + 14}" text-anchor="end">{sizes[-1]:,}</text>',
        ]
        for line, costs in lines.items():
            points = [
                (round(math.log(size / sizes[0]) / span * inner_width), round((1 - cost / top) * inner_height))
                for size, cost in sorted(costs.items())
            ]
            out.append(
                f'<polyline points="{" ".join(f"{x},{y}" for x, y in points)}" fill="none" stroke="{colours[line]}"/>'
            )
            out += [f'<circle cx="{x}" cy="{y}" r="2.5" fill="{colours[line]}"/>' for x, y in points]
        out.append('</g>')
    pathlib.Path(file).write_text('\n'.join([*out, '</svg>', '']))


def rates_by_members(file, lines):
    """Draws one line for each entry of `lines`, which is {name: {members: images per second}}."""
    colours, right = ('#2f6f9f', '#2f8f4f', '#8f4f9f', '#c07020', '#b03030', '#777'), WIDTH - 190
    sizes = sorted({members for points in lines.values() for members in points})
    step = 10 * math.ceil(max(rate for points in lines.values() for rate in points.values()) / 50)

    def x(members):
        return round(LEFT + 20 + (members - sizes[0]) / (sizes[-1] - sizes[0] or 1) * (right - LEFT - 40))

    def y(rate):
        return round(HEIGHT - BOTTOM - rate / (5 * step) * (HEIGHT - BOTTOM - TOP))

    title = 'Images per second with one core for each member (computed)'
    out = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {HEIGHT}" '
        'font-family="sans-serif" font-size="12" role="img">',
        f'<title>{title}</title><rect width="{WIDTH}" height="{HEIGHT}" fill="#fff"/>',
        f'<text x="{LEFT}" y="22" font-size="14">{title}</text>',
        *(f'<text x="{x(members)}" y="{y(0) + 18}" text-anchor="middle">{members} members</text>' for members in sizes),
        *(
            f'<path d="M{LEFT} {y(rate)}H{right}" stroke="#ddd"/><text x="{LEFT - 6}" '
            f'y="{y(rate) + 4}" text-anchor="end">{rate}</text>'
            for rate in range(0, 6 * step, step)
        ),
    ]
    for index, (name, rates) in enumerate(lines.items()):
        colour, points = (
            colours[index % len(colours)],
            [(x(members), y(rate)) for members, rate in sorted(rates.items())],
        )
        out += [
            f'<polyline points="{" ".join(f"{a},{b}" for a, b in points)}" '
            f'fill="none" stroke="{colour}" stroke-width="2"/>',
            *(f'<circle cx="{a}" cy="{b}" r="3.5" fill="{colour}"/>' for a, b in points),
            f'<text x="{right + 14}" y="{TOP + 10 + 20 * index}" fill="{colour}">&#9679; {html.escape(name)}</text>',
        ]
    pathlib.Path(file).write_text('\n'.join([*out, '</svg>', '']))


def times_by_machines(file, title, lines):
    """Draws times against the number of machines, which is on a logarithmic scale.

    `lines` is {one of up to two names: {machines: (time, its label)}}. An infinite time is drawn above the scale."""
    colours, width, height, top, right = ('#b03030', '#2f6f9f')[-len(lines) :], 900, 400, 110, 830
    sizes = sorted({machines for points in lines.values() for machines in points})
    times = [time for points in lines.values() for time, _ in points.values() if math.isfinite(time)]
    step = math.ceil(max(times, default=1) / 4)

    def x(machines):
        return round(LEFT + 40 + math.log(machines) / (math.log(sizes[-1]) or 1) * (right - LEFT - 80))

    def y(time):
        return round(height - BOTTOM - time / (4 * step) * (height - BOTTOM - top)) if math.isfinite(time) else top - 30

    legend = ' &#160; '.join(
        f'<tspan fill="{colour}">&#9679; {html.escape(name)}</tspan>' for colour, name in zip(colours, lines)
    )
    out = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {height}" font-family="sans-serif" '
        'font-size="12" role="img" fill="#222">',
        f'<title>{title}</title><rect width="{width}" height="{height}" fill="#fff"/>',
        f'<text x="{LEFT}" y="22" font-size="14">{title}</text><text x="{LEFT}" y="46" font-size="14">{legend}</text>',
        f'<text transform="translate(20 {y(2 * step)}) rotate(-90)" text-anchor="middle">'
        "Multiples of one link's time</text>",
        f'<text x="{(LEFT + right) // 2}" y="{height - 8}" text-anchor="middle">Machines</text>',
        *(f'<text x="{x(machines)}" y="{y(0) + 18}" text-anchor="middle">{machines}</text>' for machines in sizes),
        *(
            f'<path d="M{LEFT} {y(time)}H{right}" stroke="#ddd"/>'
            f'<text x="{LEFT - 6}" y="{y(time) + 4}" text-anchor="end">{time}</text>'
            for time in range(0, 5 * step, step)
        ),
    ]
    for colour, points in zip(colours, lines.values()):
        finished = ' '.join(f'{x(machines)},{y(time)}' for machines, (time, _) in points.items() if math.isfinite(time))
        out.append(f'<polyline points="{finished}" fill="none" stroke="{colour}" stroke-width="2"/>')
        for machines, (time, label) in points.items():
            # Where the lines meet, the label of the last one is below its point.
            shift = 14 if colour == colours[-1] and len(lines) > 1 else -9
            out.append(
                f'<circle cx="{x(machines)}" cy="{y(time)}" r="3.5" stroke="{colour}" '
                f'fill="{colour if math.isfinite(time) else "#fff"}"/>'
                f'<text x="{x(machines)}" y="{y(time) + shift}" text-anchor="middle" font-size="11" '
                f'fill="{colour}">{label}</text>'
            )
    pathlib.Path(file).write_text('\n'.join([*out, '</svg>', '']))
