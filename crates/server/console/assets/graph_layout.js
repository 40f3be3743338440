// The places of a graph's boxes and the paths of its arrows.
//
// Each connected part is laid out alone, and the parts are packed in the shape of the frame. dagre draws the best
// arrows, but it takes seconds for a large part and never wraps a long rank or a long chain. Those get a grid.

import { Graph, layout } from "./vendor/dagre.js";

/** @import { Arrow } from "./graph_groups.js" */
/** @typedef {{x: number, y: number}} Point */
/** @typedef {{boxes: number[], arrows: Arrow[]}} Part */
/**
 * @typedef {object} Layout
 * @property {Map<number, Point>} centres By the index of the box.
 * @property {Map<Arrow, Point[]>} routes
 * @property {number} width
 * @property {number} height
 */

export const BOX = { width: 216, height: 64 };
const GAP = { x: 48, y: 24 };
const CELL = { width: BOX.width + GAP.x, height: BOX.height + GAP.y };
/** The limits for dagre: of all arrows in the graph, and of the shape of one part. */
const DAGRE = { arrows: 150, ranks: 8, boxesInRank: 14 };

/** @param {number} count @param {Arrow[]} arrows @returns {Part[]} The largest first. */
function connectedParts(count, arrows) {
  const parents = Array.from({ length: count }, (_, box) => box);
  const rootOf = (/** @type {number} */ box) => {
    while (parents[box] !== box) box = parents[box] = parents[parents[box]];
    return box;
  };
  for (const { from, to } of arrows) {
    const root = rootOf(to);
    parents[rootOf(from)] = root;
  }
  const arrowsOf = Map.groupBy(arrows, (arrow) => rootOf(arrow.from));
  return [...Map.groupBy(parents.keys(), rootOf)]
    .map(([root, boxes]) => ({ boxes, arrows: arrowsOf.get(root) ?? [] }))
    .toSorted((one, other) => other.boxes.length - one.boxes.length);
}

/** The boxes by the length of their longest chain of dependencies. @param {Part} part @returns {number[][]} */
function ranksOf({ boxes, arrows }) {
  const incoming = Map.groupBy(arrows, (arrow) => arrow.to);
  const outgoing = Map.groupBy(arrows, (arrow) => arrow.from);
  const waiting = new Map(boxes.map((box) => [box, outgoing.get(box)?.length ?? 0]));
  const ranks = [];
  let rank = boxes.filter((box) => waiting.get(box) === 0);
  while (waiting.size > 0) {
    // Collapsed groups can depend on each other in a cycle, which any of its boxes may open.
    if (rank.length === 0) rank = [waiting.keys().next().value ?? 0];
    ranks.push(rank);
    for (const box of rank) waiting.delete(box);
    const next = [];
    for (const { from } of rank.flatMap((box) => incoming.get(box) ?? [])) {
      const left = waiting.get(from);
      if (left === undefined) continue;
      waiting.set(from, left - 1);
      if (left === 1) next.push(from);
    }
    rank = next;
  }
  return ranks;
}

/** @param {Part} part @param {boolean} isUpright Whether dependencies are above, and not to the left. @returns {Layout} */
function byDagre({ boxes, arrows }, isUpright) {
  const drawing = new Graph();
  drawing.setGraph({ rankdir: isUpright ? "BT" : "RL", nodesep: GAP.y, ranksep: GAP.x });
  for (const box of boxes) drawing.setNode(String(box), { ...BOX });
  for (const { from, to } of arrows) drawing.setEdge(String(from), String(to), {});
  layout(drawing);
  const centres = new Map(boxes.map((box) => [box, drawing.node(String(box))]));
  const routes = new Map(arrows.map((arrow) => [arrow, drawing.edge(String(arrow.from), String(arrow.to)).points]));
  return measured(centres, routes);
}

/** A route between two boxes of a grid, which stays in the gaps. @param {Point} from @param {Point} to */
function throughGaps(from, to) {
  if (from.x === to.x && Math.abs(from.y - to.y) === CELL.height) {
    const half = (Math.sign(to.y - from.y) * BOX.height) / 2;
    return [
      { x: from.x, y: from.y + half },
      { x: to.x, y: to.y - half },
    ];
  }
  // Arrows to one box share a track, and those to its neighbours have others.
  const track = ((Math.floor(to.y / CELL.height) + 2 * Math.floor(to.x / CELL.width)) % 5) - 2;
  const leaves = to.x > from.x ? 1 : -1;
  const enters = to.x === from.x ? leaves : -leaves;
  const firstGap = from.x + (leaves * CELL.width) / 2 + track * 6;
  const lastGap = to.x + (enters * CELL.width) / 2 + track * 6;
  const lane = to.y + (from.y < to.y ? -CELL.height : CELL.height) / 2 + track * 3;
  const crossing = [firstGap, lastGap].map((x) => ({ x, y: lane }));
  return [
    { x: from.x + (leaves * BOX.width) / 2, y: from.y },
    { x: firstGap, y: from.y },
    ...(firstGap === lastGap ? [] : crossing),
    { x: lastGap, y: to.y },
    { x: to.x + (enters * BOX.width) / 2, y: to.y },
  ];
}

const rowsOf = (/** @type {number[][]} */ band) => Math.max(...band.map((column) => column.length));

/**
 * Breaks long ranks into columns, and a long row of columns into bands that run to and fro.
 * @param {Part} part @param {number[][]} ranks @param {number} aspect @returns {Layout}
 */
function inGrid({ boxes, arrows }, ranks, aspect) {
  const mostRows = Math.ceil(Math.sqrt((boxes.length * CELL.width) / CELL.height / aspect));
  const columns = ranks.flatMap((rank) => {
    const count = Math.ceil(rank.length / mostRows);
    const rows = Math.ceil(rank.length / count);
    return Array.from({ length: count }, (_, column) => rank.slice(column * rows, (column + 1) * rows));
  });
  const bandsOf = (/** @type {number} */ length) =>
    Array.from({ length: Math.ceil(columns.length / length) }, (_, band) =>
      columns.slice(band * length, (band + 1) * length),
    );
  const extent = (/** @type {number} */ length) =>
    Math.max(
      (length * CELL.width) / aspect,
      bandsOf(length).reduce((sum, band) => sum + rowsOf(band), 0) * CELL.height,
    );
  // The length of a band with which the part can be shown largest.
  let best = 1;
  for (let length = 2; length <= columns.length && (length * CELL.width) / aspect <= extent(best); length++) {
    if (extent(length) <= extent(best)) best = length;
  }
  /** @type {Map<number, Point>} */
  const centres = new Map();
  let top = 0;
  for (const [number, band] of bandsOf(best).entries()) {
    const rows = rowsOf(band);
    for (const [index, column] of band.entries()) {
      const x = (number % 2 ? best - 1 - index : index) * CELL.width + BOX.width / 2;
      const first = top + Math.floor((rows - column.length) / 2);
      for (const [row, box] of column.entries())
        centres.set(box, { x, y: (first + row) * CELL.height + BOX.height / 2 });
    }
    top += rows;
  }
  const centreOf = (/** @type {number} */ box) => /** @type {Point} */ (centres.get(box));
  return measured(
    centres,
    new Map(arrows.map((arrow) => [arrow, throughGaps(centreOf(arrow.from), centreOf(arrow.to))])),
  );
}

/** @param {Layout["centres"]} centres @param {Layout["routes"]} routes @returns {Layout} */
function measured(centres, routes) {
  let width = 0;
  let height = 0;
  for (const { x, y } of centres.values()) {
    width = Math.max(width, x + BOX.width / 2);
    height = Math.max(height, y + BOX.height / 2);
  }
  for (const { x, y } of [...routes.values()].flat()) {
    width = Math.max(width, x);
    height = Math.max(height, y);
  }
  return { centres, routes, width, height };
}

/** Puts the parts side by side, in rows. @param {Layout[]} parts @param {number} width */
function inRows(parts, width) {
  const corners = [];
  const size = { width: 0, height: 0 };
  let corner = { x: 0, y: 0 };
  for (const part of parts) {
    if (corner.x > 0 && corner.x + part.width > width) corner = { x: 0, y: size.height + GAP.y };
    corners.push(corner);
    size.width = Math.max(size.width, corner.x + part.width);
    size.height = Math.max(size.height, corner.y + part.height);
    corner = { x: corner.x + part.width + GAP.x, y: corner.y };
  }
  return { corners, ...size };
}

/**
 * @param {number} count The number of boxes.
 * @param {Arrow[]} arrows
 * @param {number} aspect The frame's width, divided by its height.
 * @returns {Layout}
 */
export function arrange(count, arrows, aspect) {
  const parts = connectedParts(count, arrows).map((part) => {
    const ranks = ranksOf(part);
    const isCompact = ranks.length <= DAGRE.ranks && ranks.every((rank) => rank.length <= DAGRE.boxesInRank);
    const suitsDagre = isCompact && part.arrows.length > 0 && arrows.length <= DAGRE.arrows;
    const isUpright = aspect < 1 && ranks.every((rank) => rank.length < ranks.length);
    return suitsDagre ? byDagre(part, isUpright) : inGrid(part, ranks, aspect);
  });
  const area = parts.reduce((sum, part) => sum + (part.width + GAP.x) * (part.height + GAP.y), 0);
  const widest = parts.reduce((most, part) => Math.max(most, part.width), 0);
  const [{ corners, width, height }] = [0.8, 1, 1.2, 1.5]
    .map((factor) => inRows(parts, Math.max(widest, factor * Math.sqrt(area * aspect))))
    .toSorted((one, other) => Math.max(one.width, one.height * aspect) - Math.max(other.width, other.height * aspect));
  /** @type {Layout} */
  const whole = { centres: new Map(), routes: new Map(), width, height };
  for (const [index, part] of parts.entries()) {
    const moved = (/** @type {Point} */ { x, y }) => ({ x: x + corners[index].x, y: y + corners[index].y });
    for (const [box, centre] of part.centres) whole.centres.set(box, moved(centre));
    for (const [arrow, points] of part.routes) whole.routes.set(arrow, points.map(moved));
  }
  return whole;
}
