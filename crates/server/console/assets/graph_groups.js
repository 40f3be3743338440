// The boxes and arrows of a graph whose resources are grouped by type.

/** @import { Graph, GraphNode } from "./types.js" */
/**
 * @typedef {object} Group The resources of one type.
 * @property {string} type
 * @property {GraphNode[]} members
 */
/**
 * @typedef {object} Box One resource, or those of a group that have no box of their own.
 * @property {GraphNode[]} members
 * @property {Group} [group] Absent for one resource.
 */
/** @typedef {{from: number, to: number}} Arrow The indices of two boxes. */

/** A graph starts with its largest groups collapsed, until it has at most this many boxes. */
const READABLE_BOXES = 40;
/** The most matches of a search that are taken out of collapsed groups. */
const MOST_REVEALED = 40;
/** With more resources than this in boxes of their own, the page would stutter. */
const MOST_EXPANDED = 2000;

/** @param {GraphNode[]} nodes @returns {Group[]} The largest first. */
export const groupsOf = (nodes) =>
  [...Map.groupBy(nodes, (node) => node.resource_type)]
    .map(([type, members]) => ({ type, members }))
    .toSorted((one, other) => other.members.length - one.members.length || one.type.localeCompare(other.type));

/** The types that are collapsed at first. @param {Group[]} groups The largest first. */
export function collapsedAtFirst(groups) {
  let boxes = groups.reduce((sum, group) => sum + group.members.length, 0);
  /** @type {Set<string>} */
  const collapsed = new Set();
  for (const { type, members } of groups) {
    if (boxes <= READABLE_BOXES) break;
    collapsed.add(type);
    boxes -= members.length - 1;
  }
  return collapsed;
}

/** @param {GraphNode[]} nodes */
export const countMarks = (nodes) => ({
  drifted: nodes.filter((node) => node.drift).length,
  failed: nodes.filter((node) => node.failed).length,
});

const isMarked = (/** @type {GraphNode} */ node) => Boolean(node.drift || node.failed);

/**
 * @param {Graph} graph
 * @param {Group[]} groups
 * @param {Set<string>} collapsed Types.
 * @param {GraphNode[]} wanted Resources that get a box even in a collapsed group, the most important first.
 * @returns {{boxes: Box[], arrows: Arrow[]}}
 */
export function fold(graph, groups, collapsed, wanted) {
  const expanded = graph.nodes
    .filter((node) => !collapsed.has(node.resource_type))
    .toSorted((one, other) => Number(isMarked(other)) - Number(isMarked(one)));
  const alone = new Set([...wanted.slice(0, MOST_REVEALED), ...expanded.slice(0, MOST_EXPANDED)]);
  /** @type {Box[]} */
  const boxes = [];
  for (const group of groups) {
    const folded = group.members.filter((node) => !alone.has(node));
    const isFolded = folded.length > 1;
    if (isFolded) boxes.push({ members: folded, group });
    for (const node of group.members) {
      if (!isFolded || alone.has(node)) boxes.push({ members: [node] });
    }
  }
  const boxOf = new Map(boxes.flatMap((box, index) => box.members.map((node) => [node.id, index])));
  /** @type {Map<number, Arrow>} */
  const arrows = new Map();
  for (const edge of graph.edges) {
    const from = boxOf.get(edge.from);
    const to = boxOf.get(edge.to);
    if (from !== undefined && to !== undefined && from !== to) arrows.set(from * boxes.length + to, { from, to });
  }
  return { boxes, arrows: [...arrows.values()] };
}
