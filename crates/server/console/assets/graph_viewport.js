// Zooms and pans a drawing in its frame: by wheel, drag, pinch and keyboard.

/** @import { Point } from "./graph_layout.js" */
/** @typedef {Point & {width: number, height: number}} Area */

export const ZOOM_STEP = 1.4;
const LARGEST_SCALE = 2.5;
/** In pixels: the space around a fitted area, the step of an arrow key, and the movement that makes a click a drag. */
const MARGIN = 20;
const PAN_STEP = 80;
const DRAG = 5;

/** The part of the frame's width or height that a fitted area may fill. */
const room = (/** @type {number} */ length) => Math.max(1, length - 2 * MARGIN);

/** The middle of one or two pointers, and their distance. @param {Map<number, Point>} pointers */
function grip(pointers) {
  const [one, other = one] = pointers.values();
  return { x: (one.x + other.x) / 2, y: (one.y + other.y) / 2, span: Math.hypot(one.x - other.x, one.y - other.y) };
}

export class Viewport {
  /** The place of the drawing's origin in the frame. */
  x = 0;
  y = 0;
  scale = 1;
  /** The whole drawing. @type {Area} */
  bounds = { x: 0, y: 0, width: 1, height: 1 };
  /** The area that stays fitted when the frame is resized, until the user moves the drawing. @type {Area | undefined} */
  fitted;
  /** The pointers that are down. @type {Map<number, Point>} */
  pointers = new Map();
  isDragging = false;

  /** @param {HTMLElement} frame @param {() => void} onMove @param {AbortSignal} signal Ends the observation of the frame. */
  constructor(frame, onMove, signal) {
    this.frame = frame;
    this.onMove = onMove;
    frame.addEventListener("wheel", (event) => this.onWheel(event), { passive: false });
    frame.addEventListener("keydown", (event) => this.onKey(event));
    frame.addEventListener("dragstart", (event) => event.preventDefault());
    frame.addEventListener("pointerdown", (event) => this.onPointerDown(event));
    frame.addEventListener("pointermove", (event) => this.onPointerMove(event));
    for (const name of /** @type {const} */ (["pointerup", "pointercancel"]))
      addEventListener(name, (event) => this.pointers.delete(event.pointerId), { signal });
    const observer = new ResizeObserver(() => this.fitted && this.fit(this.fitted));
    observer.observe(frame);
    signal.addEventListener("abort", () => observer.disconnect());
  }

  get middle() {
    return { x: this.frame.clientWidth / 2, y: this.frame.clientHeight / 2 };
  }

  /** The scale at which an area fills the frame, but no more than the natural size. @param {Area} area */
  scaleFor({ width, height }) {
    return Math.min(1, room(this.frame.clientWidth) / width, room(this.frame.clientHeight) / height);
  }

  fit(area = this.bounds) {
    this.scale = this.scaleFor(area);
    this.centre(area);
    this.fitted = area;
  }

  /** @param {Area} area */
  centre({ x, y, width, height }) {
    this.moveTo(this.middle.x - (x + width / 2) * this.scale, this.middle.y - (y + height / 2) * this.scale);
  }

  /** Keeps a point of the frame where it is. @param {number} factor */
  zoom(factor, at = this.middle) {
    const scale = Math.min(LARGEST_SCALE, Math.max(this.scaleFor(this.bounds) / 2, this.scale * factor));
    const ratio = scale / this.scale;
    this.scale = scale;
    this.moveTo(at.x - (at.x - this.x) * ratio, at.y - (at.y - this.y) * ratio);
  }

  /** A part of the drawing always stays in the frame. @param {number} x @param {number} y */
  moveTo(x, y) {
    const within = (/** @type {number} */ at, /** @type {number} */ drawn, /** @type {number} */ frame) =>
      Math.min(frame - 2 * MARGIN, Math.max(2 * MARGIN - drawn * this.scale, at));
    this.x = within(x, this.bounds.width, this.frame.clientWidth);
    this.y = within(y, this.bounds.height, this.frame.clientHeight);
    this.fitted = undefined;
    this.onMove();
  }

  /** @param {MouseEvent} event @returns {Point} */
  pointOf(event) {
    const { left, top } = this.frame.getBoundingClientRect();
    return { x: event.clientX - left, y: event.clientY - top };
  }

  /** @param {WheelEvent} event */
  onWheel(event) {
    event.preventDefault();
    const pixels = event.deltaY * (event.deltaMode === WheelEvent.DOM_DELTA_PIXEL ? 1 : 30);
    // A pinch on a touchpad arrives as small turns of the wheel with Ctrl.
    const steps = Math.max(-1, Math.min(1, pixels / (event.ctrlKey ? 30 : 150)));
    this.zoom(ZOOM_STEP ** -steps, this.pointOf(event));
  }

  /** @param {KeyboardEvent} event */
  onKey(event) {
    /** @type {Record<string, (() => void) | undefined>} */
    const keys = {
      "+": () => this.zoom(ZOOM_STEP),
      "=": () => this.zoom(ZOOM_STEP),
      "-": () => this.zoom(1 / ZOOM_STEP),
      0: () => this.fit(),
      ArrowLeft: () => this.moveTo(this.x + PAN_STEP, this.y),
      ArrowRight: () => this.moveTo(this.x - PAN_STEP, this.y),
      ArrowUp: () => this.moveTo(this.x, this.y + PAN_STEP),
      ArrowDown: () => this.moveTo(this.x, this.y - PAN_STEP),
    };
    const act = keys[event.key];
    if (!act || event.ctrlKey || event.metaKey || event.altKey) return;
    event.preventDefault();
    act();
  }

  /** @param {PointerEvent} event */
  onPointerDown(event) {
    if (event.button !== 0) return;
    this.pointers.set(event.pointerId, this.pointOf(event));
    this.isDragging = this.pointers.size > 1;
  }

  /** @param {PointerEvent} event */
  onPointerMove(event) {
    const last = this.pointers.get(event.pointerId);
    if (!last) return;
    const point = this.pointOf(event);
    this.isDragging ||= Math.hypot(point.x - last.x, point.y - last.y) > DRAG;
    if (!this.isDragging) return;
    // The click that ends a drag then goes to the frame, and not to the box below the pointer.
    this.frame.setPointerCapture(event.pointerId);
    const before = grip(this.pointers);
    const after = grip(this.pointers.set(event.pointerId, point));
    this.moveTo(this.x + after.x - before.x, this.y + after.y - before.y);
    if (before.span > 0 && after.span > 0) this.zoom(after.span / before.span, after);
  }
}
