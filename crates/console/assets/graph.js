// The dependencies in a stack, or around one resource.

import { html, nothing, svg } from "./vendor/lit-html.js";
import { getInProject, route } from "./api.js";
import { clean, plural } from "./format.js";
import { href, param, to } from "./location.js";
import { choice, empty, filters, heading, notice } from "./parts.js";
import { loadStacks } from "./stacks.js";

/** @import { Graph, GraphNode, Screen } from "./types.js" */
/** @typedef {{x: number, y: number}} Point */

const [WIDTH, HEIGHT, GAP, MARGIN] = [216, 52, 16, 24];
/** The columns of the resources that have no dependencies. */
const COLUMNS = 4;
/** With more edges than this, the layout would take seconds, so the nodes are drawn in a grid. */
const MOST_EDGES = 600;

/** The centres of the nodes and the points of the edges. @param {Graph} graph */
async function arrange({ nodes, edges: all }) {
  const ids = new Set(nodes.map((it) => it.id));
  const edges = all.filter((it) => it.from !== it.to && ids.has(it.from) && ids.has(it.to));
  /** @type {Map<string, Point>} */
  const centres = new Map();
  /** @type {Point[][]} */
  let paths = [];
  if (edges.length > 0 && edges.length <= MOST_EDGES) {
    const dagre = await import("./vendor/dagre.js");
    const drawing = new dagre.Graph();
    drawing.setGraph({ rankdir: "RL", nodesep: GAP, ranksep: 64 });
    const linked = new Set(edges.flatMap((it) => [it.from, it.to]));
    for (const id of linked) drawing.setNode(id, { width: WIDTH, height: HEIGHT });
    for (const it of edges) drawing.setEdge(it.from, it.to, {});
    dagre.layout(drawing);
    for (const id of linked) centres.set(id, drawing.node(id));
    paths = edges.map((it) => drawing.edge(it.from, it.to).points);
  }
  const top = Math.max(0, ...[...centres.values()].map((it) => it.y + HEIGHT / 2 + 2 * GAP));
  for (const [at, node] of nodes.filter((it) => !centres.has(it.id)).entries()) {
    centres.set(node.id, {
      x: (at % COLUMNS) * (WIDTH + GAP) + WIDTH / 2,
      y: top + Math.floor(at / COLUMNS) * (HEIGHT + GAP) + HEIGHT / 2,
    });
  }
  const extent = (/** @type {"x" | "y"} */ axis) =>
    Math.max(0, ...[...centres.values(), ...paths.flat()].map((it) => it[axis])) + 2 * MARGIN;
  return {
    centres,
    paths,
    width: extent("x") + WIDTH / 2,
    height: extent("y") + HEIGHT / 2,
    undrawn: edges.length - paths.length,
  };
}

/** A smooth line through the points that the layout chose. @param {Point[]} points */
function curve(points) {
  const bends = points.slice(1, -1).map((it, at) => {
    const next = points[at + 2];
    return at === points.length - 3
      ? `Q${it.x},${it.y} ${next.x},${next.y}`
      : `Q${it.x},${it.y} ${(it.x + next.x) / 2},${(it.y + next.y) / 2}`;
  });
  return `M${points[0].x},${points[0].y} ${bends.join(" ")}`;
}

/** @param {string} text @param {number} most */
const cut = (text, most) => (text.length > most ? `${text.slice(0, most - 1)}…` : text);

/** @param {GraphNode} node @param {Point | undefined} centre @param {string} stack @param {boolean} isChosen */
function nodeView({ id, logical_id, resource_type, count, stack: own }, centre, stack, isChosen) {
  const elsewhere = own && own !== stack ? `${own}/` : "";
  const [label, about] = (
    count ? [resource_type, plural(count, "resource")] : [elsewhere + logical_id, resource_type]
  ).map(clean);
  let url = isChosen ? to.resource(id) : href("graph", { stack: own ?? stack, around: id });
  if (count) url = href("resources", { stack: own ?? stack, search: resource_type });
  return svg`
    <a href=${url} class="node ${isChosen ? "chosen" : ""}">
      <title>${label} (${about})</title>
      <g transform="translate(${(centre?.x ?? 0) - WIDTH / 2} ${(centre?.y ?? 0) - HEIGHT / 2})">
        <rect width=${WIDTH} height=${HEIGHT} rx="8"></rect>
        <text x="12" y="22">${cut(label, 24)}</text><text class="about" x="12" y="40">${cut(about, 28)}</text>
      </g>
    </a>`;
}

/** @returns {Promise<Screen>} */
export async function graphScreen() {
  const stacks = await loadStacks();
  const [stack, around] = [param("stack") || stacks[0]?.name, param("around")];
  if (!stack) return { title: "Graph", view: () => html`${heading("Graph")}${empty("No stacks")}` };
  /** @type {Graph} */
  const graph = await getInProject(route`stacks/${stack}/graph`, { around });
  const { centres, paths, width, height, undrawn } = await arrange(graph);
  const chosen = graph.nodes.find((it) => it.id === around);
  const isGrouped = graph.nodes.some((it) => it.count);
  const about = `An arrow points to what a resource depends on. ${isGrouped ? "This stack is large, so it is grouped by type." : "Choose a resource to see its neighbours."}`;
  const actions =
    chosen &&
    html`<a class="button" href=${href("graph", { stack })}>Whole stack</a><a class="button" href=${to.resource(around)}>Open resource</a>`;
  const drawing = html`
    <div class="card scroll graph" role="group" aria-label="Dependency graph" tabindex="0">
      <svg width=${width} height=${height} viewBox="${-MARGIN} ${-MARGIN} ${width} ${height}">
        <marker id="arrow" viewBox="0 0 10 10" refX="9" refY="5" markerWidth="6" markerHeight="6" orient="auto"><path d="M0 0 10 5 0 10z"></path></marker>
        ${paths.map((points) => svg`<path class="edge" d=${curve(points)} marker-end="url(#arrow)"></path>`)}
        ${graph.nodes.map((it) => nodeView(it, centres.get(it.id), stack, it === chosen))}
      </svg>
    </div>`;
  const view = () => html`
    ${heading(chosen ? `Around ${clean(chosen.logical_id)}` : "Graph", { about, actions })}
    ${filters(
      choice(
        "Stack",
        "stack",
        stacks.map((it) => [it.name, it.name]),
        stack,
      ),
      { around: "" },
    )}
    ${graph.omitted ? notice("blue", `Not drawn: ${plural(graph.omitted, "more resource")}`) : nothing}
    ${undrawn ? notice("blue", `Not drawn: ${plural(undrawn, "arrow")}`, "Choose a resource to see its own.") : nothing}
    ${graph.nodes.length ? drawing : empty("This stack has no resources")}`;
  return { title: `Graph of ${stack}`, view };
}
