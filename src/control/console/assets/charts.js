// Draws the charts that view/chart.rs describes, with a crosshair, zooming and a data table.

import uPlot from "./uplot.js";

/**
 * @typedef {object} Chart
 * @property {string} title
 * @property {string} unit
 * @property {number[]} edges The limits of the periods, in seconds since 1970.
 * @property {number} period The precision of times, in seconds.
 * @property {boolean} counts Whether the values are drawn as stacked bars.
 * @property {boolean} followsRange Whether zooming loads the page with the selected range.
 * @property {{name: string, color: string, values: (number | null)[]}[]} series
 * @property {[number, string][]} events
 */

const HEIGHT = 180;
const FONT = "11px system-ui, sans-serif";
const [MINUTE, HOUR, DAY] = [60, 3600, 86_400];
/** The intervals between the ticks of the time axis, in seconds. */
const TICKS = [
  [1, 5, 10, 15, 30],
  [1, 2, 5, 10, 15, 30].map((count) => count * MINUTE),
  [1, 2, 3, 6, 12].map((count) => count * HOUR),
  [1, 2, 5, 10, 30, 90, 180].map((count) => count * DAY),
].flat();
/** The intervals between the ticks of the value axis. */
const STEPS = Array.from({ length: 24 }, (_, at) => at - 6).flatMap((exponent) =>
  [1, 2, 5].map((digit) => Number(`${digit}e${exponent}`)),
);
/** The dash patterns of lines, which tell them apart without color. */
const DASHES = [[], [6, 3], [2, 3]];
const COMPACT = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });
const EXACT = new Intl.NumberFormat("en", { maximumFractionDigits: 2 });

/** @type {(tag: string, className: string, ...children: (Node | string)[]) => HTMLElement} */
function element(tag, className, ...children) {
  const made = Object.assign(document.createElement(tag), { className });
  made.append(...children);
  return made;
}

/** @type {(seconds: number, from: number, to: number) => string} */
const iso = (seconds, from, to) => new Date(seconds * 1000).toISOString().slice(from, to);

/** @type {(chart: Chart, seconds: number) => string} */
function timeOf({ period }, seconds) {
  const length = period >= DAY ? 10 : period >= MINUTE ? 16 : 19;
  return iso(seconds, 0, length).replace("T", " ");
}

/** @type {(chart: Chart, value: number | null) => string} */
function valueOf({ counts, unit }, value) {
  return value === null && !counts ? "–" : `${EXACT.format(value ?? 0)} ${unit}`.trim();
}

/** @type {(chart: Chart) => number} */
const periods = (chart) => chart.edges.length - 1;

/** @type {(chart: Chart, index: number) => string[]} */
function eventsAt({ events, edges }, index) {
  const last = edges.length - 2;
  const periodOf = (/** @type {number} */ time) => edges.findLastIndex((it) => it <= time);
  const within = events.filter(([time]) => Math.max(0, Math.min(last, periodOf(time))) === index);
  return within.map(([time, text]) => `${iso(time, 11, 19)} ${text}`);
}

/**
 * The middle of each period, and the series. Bars are cumulative, with the tallest drawn first.
 * @type {(chart: Chart) => uPlot.AlignedData}
 */
function columns(chart) {
  const { edges, series, counts } = chart;
  const times = edges.slice(1).map((end, at) => (edges[at] + end) / 2);
  if (!counts) return [times, ...series.map(({ values }) => values)];
  let sums = times.map(() => 0);
  const stacked = series.map(({ values }) => (sums = sums.map((it, at) => it + (values[at] ?? 0))));
  return [times, ...stacked.reverse()];
}

/** A chart in the page. */
class Plot {
  /** @type {uPlot | undefined} */
  plot;
  /** @type {[number, number] | undefined} */
  zoom;
  /** The part of the description for which `plot` was built. */
  shape = "";
  canvas = element("div", "canvas");
  tooltip = element("div", "tooltip");
  rows = element("div", "scrolls");
  table = element("details", "", element("summary", "", "Data table"), this.rows);
  reset = element("button", "small reset", "Reset zoom");

  /** @param {HTMLElement} host */
  constructor(host) {
    this.host = host;
    /** @type {Chart} */
    this.chart = JSON.parse(host.dataset.chart ?? "");
    this.canvas.role = "img";
    this.canvas.tabIndex = this.rows.tabIndex = 0;
    this.tooltip.hidden = this.reset.hidden = true;
    host.append(this.canvas, this.tooltip, this.reset, this.table);
    this.table.addEventListener("toggle", () => this.tabulate());
    this.reset.addEventListener("click", () => this.zoomTo(undefined));
    this.canvas.addEventListener("keydown", (event) => this.step(event));
    this.canvas.addEventListener("blur", () => this.plot?.setCursor({ left: -10, top: -10 }));
    host.addEventListener("refresh", () => this.update());
    new ResizeObserver(() => this.plot?.setSize(this.size())).observe(this.canvas);
    this.update();
  }

  size() {
    return { width: this.canvas.clientWidth, height: HEIGHT };
  }

  /** @type {(className: string) => string} */
  color(className) {
    const probe = this.host.appendChild(element("span", `probe ${className}`));
    const { color } = getComputedStyle(probe);
    probe.remove();
    return color;
  }

  update() {
    const chart = (this.chart = JSON.parse(this.host.dataset.chart ?? ""));
    const { title, counts, series } = this.chart;
    const shape = JSON.stringify([title, counts, series.map((it) => it.color), this.color("grid")]);
    this.canvas.ariaLabel = `Chart: ${title}. The data table has its values.`;
    if (shape === this.shape) this.plot?.setData(columns(chart));
    else {
      this.plot?.destroy();
      this.plot = new uPlot(this.options(), columns(chart), this.canvas);
    }
    this.shape = shape;
    this.tabulate();
  }

  /** @returns {uPlot.Options} */
  options() {
    const grid = { stroke: this.color("grid"), width: 1 };
    const axis = { stroke: this.color("label"), font: FONT, grid, ticks: { ...grid, size: 4 } };
    const { counts, unit } = this.chart;
    const dots = counts ? { points: { show: false } } : {};
    /** @type {uPlot.Axis.DynamicValues} */
    const times = (_plot, ticks, _axis, _space, interval) =>
      ticks.map((it) => (it % DAY ? iso(it, 11, interval < MINUTE ? 19 : 16) : iso(it, 5, 10)));
    /** @type {uPlot.Axis.DynamicValues} */
    const values = (_plot, ticks) => ticks.map((it) => `${COMPACT.format(it)} ${unit}`.trim());
    /** @type {uPlot.Range.Function} */
    const height = (_plot, least, most) =>
      [Math.min(0, least ?? 0), (most ?? 0) > 0 ? most * 1.1 : counts ? 4 : 1];
    return {
      ...this.size(),
      padding: [10, 18, 0, 0],
      legend: { show: false },
      cursor: { y: false, drag: { setScale: false, dist: 8 }, ...dots },
      scales: { x: { time: false, range: () => this.range() }, y: { range: height } },
      axes: [
        { ...axis, size: 26, space: 62, incrs: TICKS, values: times, grid: { show: false } },
        { ...axis, size: unit === "ms" ? 58 : 46, space: 26, incrs: STEPS, values },
      ],
      series: [{}, ...this.series()],
      hooks: {
        draw: [(plot) => this.mark(plot)],
        setCursor: [(plot) => this.describe(plot)],
        setSelect: [(plot) => this.select(plot)],
      },
    };
  }

  /** @returns {uPlot.Series[]} */
  series() {
    const { counts, series } = this.chart;
    const colors = series.map(({ color }) => this.color(color));
    if (counts) {
      const paths = uPlot.paths.bars?.({ size: [0.8, Infinity] });
      return colors.reverse().map((fill) => ({ fill, width: 0, paths, points: { show: false } }));
    }
    /** @type {uPlot.Series.Points.Filter} A value without a neighbor has no line. */
    const filter = ({ data }, at) =>
      [...data[0].keys()].filter((it) => (data[at][it - 1] ?? data[at][it + 1] ?? null) === null);
    return colors.map((stroke, at) => ({
      stroke,
      width: 2,
      dash: DASHES[at % DASHES.length].map((length) => length * devicePixelRatio),
      points: { show: false, filter, size: 6, fill: stroke },
    }));
  }

  /** @returns {[number, number]} */
  range() {
    const { edges } = this.chart;
    return this.zoom ?? [Math.floor(edges[0]), edges[edges.length - 1]];
  }

  /** Draws a vertical line for each event. @param {uPlot} plot */
  mark(plot) {
    const [{ ctx, bbox }, [from, to], size] = [plot, this.range(), 4 * devicePixelRatio];
    ctx.save();
    ctx.strokeStyle = ctx.fillStyle = this.color("label");
    ctx.lineWidth = devicePixelRatio;
    ctx.setLineDash([size, size]);
    for (const [time] of this.chart.events.filter(([time]) => time >= from && time <= to)) {
      const x = Math.round(plot.valToPos(time, "x", true)) + 0.5;
      ctx.stroke(new Path2D(`M${x} ${bbox.top}v${bbox.height}`));
      ctx.fill(new Path2D(`M${x} ${bbox.top}l${size} ${-1.5 * size}h${-2 * size}z`));
    }
    ctx.restore();
  }

  /** Shows the values at the crosshair. @param {uPlot} plot */
  describe({ cursor: { idx, left = -1 }, over }) {
    const { chart, tooltip } = this;
    tooltip.hidden = typeof idx !== "number" || left < 0;
    if (typeof idx !== "number") return;
    const values = chart.series.map(({ name, color, values }) =>
      element("li", color, `${name}: `, element("strong", "", valueOf(chart, values[idx]))),
    );
    tooltip.replaceChildren(
      element("p", "muted", `${timeOf(chart, chart.edges[idx])} UTC`),
      element("ul", "legend", ...values),
      ...eventsAt(chart, idx).map((text) => element("p", "event", text)),
    );
    const [x, room] = [over.offsetLeft + left, this.host.clientWidth - tooltip.offsetWidth];
    const beside = x + 12 > room ? x - 12 - tooltip.offsetWidth : x + 12;
    tooltip.style.left = `${Math.max(0, beside)}px`;
  }

  /** Moves the crosshair with the arrow keys. @param {KeyboardEvent} event */
  step(event) {
    const direction = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
    const [{ plot }, count] = [this, periods(this.chart)];
    if (!plot || !direction || !count) return;
    event.preventDefault();
    const index = Math.max(0, Math.min(count - 1, (plot.cursor.idx ?? count) + direction));
    plot.setCursor({ left: plot.valToPos(plot.data[0][index], "x"), top: 1 });
  }

  /** Zooms into the selected range. @param {uPlot} plot */
  select(plot) {
    const { left, width } = plot.select;
    if (!width) return;
    const [from, to] = [plot.posToVal(left, "x"), plot.posToVal(left + width, "x")];
    plot.setSelect({ left: 0, top: 0, width: 0, height: 0 }, false);
    const { followsRange, period } = this.chart;
    if (!followsRange) return this.zoomTo([from, Math.max(to, from + period)]);
    const url = new URL(location.href);
    for (const name of ["minutes", "hours"]) url.searchParams.delete(name);
    url.searchParams.set("start", iso(from, 0, 16));
    url.searchParams.set("end", iso(Math.ceil(to / MINUTE) * MINUTE, 0, 16));
    location.assign(url);
  }

  /** @param {[number, number] | undefined} zoom */
  zoomTo(zoom) {
    this.zoom = zoom;
    this.reset.hidden = !zoom;
    this.plot?.setData(columns(this.chart));
  }

  /** Fills the data table while it is open, with the newest period first. */
  tabulate() {
    const { chart } = this;
    if (!this.table.hasAttribute("open")) return this.rows.replaceChildren();
    /** @type {(tag: string, cells: string[]) => HTMLElement} */
    const row = (tag, cells) => element("tr", "", ...cells.map((it) => element(tag, "", it)));
    /** @type {(at: number) => boolean} */
    const hasValues = (at) => chart.series.some(({ values }) => values[at] !== null);
    const rows = Array.from({ length: periods(chart) }, (_, at) => at)
      .filter((at) => hasValues(at) || eventsAt(chart, at).length)
      .map((at) =>
        row("td", [
          timeOf(chart, chart.edges[at]),
          ...chart.series.map(({ values }) => valueOf(chart, values[at])),
          eventsAt(chart, at).join("; "),
        ]),
      );
    const head = row("th", ["Time (UTC)", ...chart.series.map(({ name }) => name), "Events"]);
    const body = element("tbody", "", ...rows.reverse());
    this.rows.replaceChildren(element("table", "", element("thead", "", head), body));
  }
}

/** @type {Set<Plot>} */
const plots = new Set();

/** A canvas does not follow the theme, so the charts are drawn again when it changes. */
function recolor() {
  for (const plot of plots) if (plot.host.isConnected) plot.update();
}

matchMedia("(prefers-color-scheme: dark)").addEventListener("change", recolor);
new MutationObserver(recolor).observe(document.documentElement, { attributes: true });

/** Draws the chart that an element describes. @param {HTMLElement} host */
export function mount(host) {
  for (const removed of [...plots].filter((plot) => !plot.host.isConnected)) {
    removed.plot?.destroy();
    plots.delete(removed);
  }
  plots.add(new Plot(host));
}
