// Draws the boxes and arrows of a graph in a frame.

import { html, nothing, render, svg } from "./vendor/lit-html.js";
import { clean, number, plural } from "./format.js";
import { countMarks } from "./graph_groups.js";
import { BOX, arrange } from "./graph_layout.js";
import { Viewport, ZOOM_STEP } from "./graph_viewport.js";

/** @import { Arrow, Box, Group } from "./graph_groups.js" */
/** @import { Layout, Point } from "./graph_layout.js" */
/** @import { GraphNode } from "./types.js" */
/**
 * @typedef {object} Owner The screen that shows a canvas.
 * @property {string} stack
 * @property {GraphNode} [chosen] The resource whose neighbours are shown.
 * @property {(node: GraphNode) => string} linkTo
 * @property {(group: Group) => void} open Called when a group's box is pressed.
 * @property {AbortSignal} signal
 */

/** Below this scale, text cannot be read, and is left out. */
const READABLE_SCALE = 0.3;
/** With more arrows than this, only those of the box under the pointer are drawn. */
export const MOST_ARROWS = 4000;
const CORNER_RADIUS = 14;

/** The marks differ in shape, so that they need no colour. */
const MARKS = {
  drifted: svg`<g class="mark orange"><path d="M0-10 11 9h-22z"></path><path class="sign" d="M0-3v5M0 5.5v.1"></path></g>`,
  failed: svg`<g class="mark red"><circle r="10"></circle><path class="sign" d="m-4-4 8 8m0-8-8 8"></path></g>`,
};

/** A mark beside text. @param {keyof typeof MARKS} name */
export const markIcon = (name) =>
  html`<svg class="mark-icon" viewBox="-12 -12 24 24" aria-hidden="true">${MARKS[name]}</svg>`;

/** @param {string} text @param {number} most */
const cut = (text, most) => (text.length > most ? `${text.slice(0, most - 1)}…` : text);

/** The end of a type's name says the most. @param {string} type @param {number} most */
const cutType = (type, most) => (type.length > most ? `…${type.slice(1 - most)}` : type);

/** The point at which a round corner meets the line to the next point. */
const towards = (/** @type {Point} */ from, /** @type {Point} */ to) => {
  const share = Math.min(0.5, CORNER_RADIUS / Math.hypot(to.x - from.x, to.y - from.y));
  return `${from.x + (to.x - from.x) * share},${from.y + (to.y - from.y) * share}`;
};

/** A line through points, with round corners. @param {Point[]} points */
function line(points) {
  const corners = points
    .slice(1, -1)
    .map((at, index) => `L${towards(at, points[index])}Q${at.x},${at.y} ${towards(at, points[index + 2])}`);
  const end = points[points.length - 1];
  return `M${points[0].x},${points[0].y}${corners.join("")}L${end.x},${end.y}`;
}

/** The drift and failures of a box, in words. @param {Box} box */
function conditionOf({ members, group }) {
  const { drifted, failed } = countMarks(members);
  const drift = members[0].drift === "gone" ? "Drifted: gone" : "Drifted";
  const texts = group
    ? [failed && `${number(failed)} failed`, drifted && `${number(drifted)} drifted`]
    : [failed && "Failed", drifted && drift];
  return { drifted, failed, text: texts.filter(Boolean).join(", ") };
}

export class GraphCanvas {
  /** The element to put in the page. The canvas draws its content itself, so that a movement redraws no box. */
  frame = document.createElement("div");
  /** @type {Box[]} */
  boxes = [];
  /** @type {Layout} */
  layout = { centres: new Map(), routes: new Map(), width: 1, height: 1 };

  /** @param {Owner} owner */
  constructor(owner) {
    this.owner = owner;
    Object.assign(this.frame, { className: "graph", role: "group", ariaLabel: "Dependency graph", tabIndex: 0 });
    this.frame.setAttribute("aria-describedby", "graph-help");
    this.viewport = new Viewport(this.frame, () => this.move(), owner.signal);
    this.frame.addEventListener("pointerover", (event) => this.trace(event.target));
    this.frame.addEventListener("focusin", (event) => this.onFocus(event));
  }

  /** @param {{boxes: Box[], arrows: Arrow[]}} graph @param {Set<GraphNode>} matches */
  show({ boxes, arrows }, matches) {
    // Before the frame is in the page, the window's shape is the best guess.
    const { clientWidth, clientHeight } = this.frame.isConnected ? this.frame : document.documentElement;
    this.boxes = boxes;
    this.layout = arrange(boxes.length, arrows, Math.max(0.7, clientWidth / clientHeight));
    const routes = arrows.length > MOST_ARROWS ? [] : [...this.layout.routes.values()];
    const drawing = html`
      <svg>
        <marker id="arrow" viewBox="0 0 10 10" refX="9" refY="5" markerUnits="userSpaceOnUse" markerWidth="10" markerHeight="10" orient="auto"><path d="M0 0 10 5 0 10z"></path></marker>
        <g class="drawing">
          <g class="edges">${routes.map((points) => svg`<path d=${line(points)}></path>`)}</g>
          <g class="edges traced"></g>
          ${boxes.map((box, index) => this.boxView(box, index))}
          <g class="marks">${boxes.map((box, index) => this.marksView(box, index, matches))}</g>
        </g>
      </svg>`;
    render(drawing, this.frame);
    this.trace(null);
    this.viewport.bounds = { x: 0, y: 0, width: this.layout.width, height: this.layout.height };
  }

  /** The area of some boxes. @param {number[]} indices */
  areaOf(indices) {
    const centres = indices.flatMap((index) => this.layout.centres.get(index) ?? []);
    const xs = centres.map((centre) => centre.x);
    const ys = centres.map((centre) => centre.y);
    return {
      x: Math.min(...xs) - BOX.width / 2,
      y: Math.min(...ys) - BOX.height / 2,
      width: Math.max(...xs) - Math.min(...xs) + BOX.width,
      height: Math.max(...ys) - Math.min(...ys) + BOX.height,
    };
  }

  /** Fits some boxes, or without any the whole graph. @param {number[]} indices */
  fit(indices) {
    this.viewport.fit(indices.length ? this.areaOf(indices) : undefined);
  }

  /** @param {Box} box @param {number} index */
  boxView(box, index) {
    const { group, members } = box;
    const [node] = members;
    const { drifted, failed, text: condition } = conditionOf(box);
    const type = clean(node.resource_type);
    const isPartial = group && members.length < group.members.length;
    const elsewhere = node.stack && node.stack !== this.owner.stack ? `${node.stack}/` : "";
    const label = group
      ? plural(members.length, isPartial ? "more resource" : "resource")
      : clean(elsewhere + node.logical_id);
    const name = `${label} (${type})${condition && `: ${condition}`}`;
    const classes = [
      "node",
      failed ? "red" : drifted ? "orange" : "",
      !group && node === this.owner.chosen ? "chosen" : "",
    ].join(" ");
    const { x, y } = this.areaOf([index]);
    const top = condition ? 20 : 28;
    const content = svg`
      <title>${group ? `Expand ${name}` : name}</title>
      ${group ? svg`<rect x="6" y="6" width=${BOX.width} height=${BOX.height} rx="8"></rect>` : nothing}
      <rect width=${BOX.width} height=${BOX.height} rx="8"></rect>
      <text x="12" y=${top}>${cut(label, 24)}</text>
      <text class="about" x="12" y=${top + 17}>${cutType(type, group ? 25 : 28)}</text>
      ${condition ? svg`<text class="condition" x="12" y=${top + 34}>${condition}</text>` : nothing}
      ${group ? svg`<path class="plus" d="M190 32h14m-7-7v14"></path>` : nothing}`;
    const place = `translate(${x} ${y})`;
    if (!group)
      return svg`<a class=${classes} data-box=${index} transform=${place} href=${this.owner.linkTo(node)}>${content}</a>`;
    const open = (/** @type {Event} */ event) => {
      if (event instanceof KeyboardEvent && !["Enter", " "].includes(event.key)) return;
      event.preventDefault();
      // The box is about to disappear, and would take the focus with it.
      this.frame.focus({ preventScroll: true });
      this.owner.open(group);
    };
    return svg`<g class=${classes} data-box=${index} transform=${place} role="button" tabindex="0" @click=${open} @keydown=${open}>${content}</g>`;
  }

  /** The marks on a box's corners, which keep their size as the graph shrinks. @param {Box} box @param {number} index @param {Set<GraphNode>} matches */
  marksView(box, index, matches) {
    const { drifted, failed } = countMarks(box.members);
    const isMatch = box.members.some((member) => matches.has(member));
    if (!drifted && !failed && !isMatch) return nothing;
    const { x, y } = this.areaOf([index]);
    return svg`
      ${isMatch ? svg`<rect class="ring" x=${x - 6} y=${y - 6} width=${BOX.width + 12} height=${BOX.height + 12} rx="12"></rect>` : nothing}
      ${failed ? svg`<g transform="translate(${x} ${y})">${MARKS.failed}</g>` : nothing}
      ${drifted ? svg`<g transform="translate(${x + BOX.width} ${y})">${MARKS.drifted}</g>` : nothing}`;
  }

  move() {
    const { x, y, scale, middle } = this.viewport;
    this.frame.querySelector(".drawing")?.setAttribute("transform", `translate(${x} ${y}) scale(${scale})`);
    this.frame.classList.toggle("far", scale < READABLE_SCALE);
    // A browser lays out all text again with each movement, so only the boxes in view have any.
    for (const [index, element] of this.frame.querySelectorAll("[data-box]").entries()) {
      const centre = /** @type {Point} */ (this.layout.centres.get(index));
      const isInView =
        Math.abs(x + centre.x * scale - middle.x) < middle.x + BOX.width * scale &&
        Math.abs(y + centre.y * scale - middle.y) < middle.y + BOX.height * scale;
      element.toggleAttribute("data-readable", isInView && scale >= READABLE_SCALE);
    }
    const marks = /** @type {SVGElement | null} */ (this.frame.querySelector(".marks"));
    marks?.style.setProperty("--mark-scale", String(Math.max(1, 0.7 / scale)));
  }

  /** Highlights the arrows of the box that an element belongs to, and returns the box's index. @param {EventTarget | null} element */
  trace(element) {
    const box = element instanceof Element ? element.closest("[data-box]") : null;
    const index = Number(box?.getAttribute("data-box") ?? -1);
    const own = [...this.layout.routes].filter(([{ from, to }]) => from === index || to === index);
    const layer = /** @type {HTMLElement} */ (this.frame.querySelector(".traced"));
    render(
      own.map(([, points]) => svg`<path d=${line(points)}></path>`),
      layer,
    );
    return index;
  }

  /** Brings a box into view that the keyboard has reached. @param {FocusEvent} event */
  onFocus({ target }) {
    const index = this.trace(target);
    if (index < 0 || !(target instanceof Element && target.matches(":focus-visible"))) return;
    const box = target.getBoundingClientRect();
    const frame = this.frame.getBoundingClientRect();
    const isInside =
      box.left >= frame.left && box.right <= frame.right && box.top >= frame.top && box.bottom <= frame.bottom;
    if (!isInside || this.viewport.scale < READABLE_SCALE) this.fit([index]);
  }

  controls() {
    return html`
      <div class="buttons zoom">
        <button aria-label="Zoom out" title="Zoom out (−)" @click=${() => this.viewport.zoom(1 / ZOOM_STEP)}>−</button>
        <button aria-label="Zoom in" title="Zoom in (+)" @click=${() => this.viewport.zoom(ZOOM_STEP)}>+</button>
        <button title="Fit the whole graph (0)" @click=${() => this.viewport.fit()}>Fit</button>
      </div>`;
  }
}
