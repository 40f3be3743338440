// The dependencies in a stack, or around one resource. The search and the collapsed groups are in the URL.

import { html, nothing } from "./vendor/lit-html.js";
import { get, getInProject, ifVisible, route } from "./api.js";
import { clean, number, plural } from "./format.js";
import { GraphCanvas, MOST_ARROWS, markIcon } from "./graph_canvas.js";
import { collapsedAtFirst, countMarks, fold, groupsOf } from "./graph_groups.js";
import { here, href, navigate, param, to } from "./location.js";
import { choice, empty, heading, notice } from "./parts.js";
import { loadStack, loadStackNames } from "./stacks.js";

/** @import { Query } from "./api.js" */
/** @import { Group } from "./graph_groups.js" */
/** @import { Graph, GraphNode, Screen, Stack, Update, Visit } from "./types.js" */

/** The milliseconds after the last key until a search runs. */
const SEARCH_DELAY = 150;
const NAMES = new Intl.Collator("en", { numeric: true });

/** The steps of a stack that failed in its last operation. @param {Stack} [stack] @returns {Promise<Update[]>} */
async function loadFailedSteps(stack) {
  if (!stack?.last_operation || stack.last_operation.state === "Success") return [];
  const found = await ifVisible(get(route`commands/${stack.last_operation.id}/status`));
  /** @type {Update[]} */
  const steps = found?.Commands[0]?.ResourceUpdates ?? [];
  return steps.filter(
    (step) => step.State === "Failed" && !step.Address && [stack.name, stack.formation_id].includes(step.StackName),
  );
}

/** A resource whose create failed is not in the state, so it is taken from the operation. @param {string} name @param {Stack} [stack] */
async function loadGraph(name, stack) {
  const around = param("around");
  /** @type {[Graph, Update[]]} */
  const [graph, steps] = await Promise.all([
    getInProject(route`stacks/${name}/graph`, { around, all: true }),
    loadFailedSteps(stack),
  ]);
  const nodes = new Map(graph.nodes.map((node) => [node.id, node]));
  for (const { ResourceType: resource_type, ResourceLabel: logical_id } of steps) {
    const id = `${name}/${resource_type}/${logical_id}`;
    const node = nodes.get(id);
    if (node) node.failed = true;
    else if (!around)
      nodes.set(id, { id, logical_id, resource_type, failed: true, failedIn: stack?.last_operation?.id });
  }
  return {
    ...graph,
    nodes: [...nodes.values()].toSorted((one, other) => NAMES.compare(one.logical_id, other.logical_id)),
  };
}

/** The resources that the URL searches for, an exact label first. @param {GraphNode[]} nodes */
function search(nodes) {
  const text = param("search").trim().toLowerCase();
  const mark = param("mark");
  if (!text && !mark) return undefined;
  const isExact = (/** @type {GraphNode} */ node) => node.logical_id.toLowerCase() === text;
  return nodes
    .filter((node) => !mark || (mark === "failed" ? node.failed : node.drift))
    .filter((node) => [node.logical_id, node.resource_type].some((name) => name.toLowerCase().includes(text)))
    .toSorted((one, other) => Number(isExact(other)) - Number(isExact(one)));
}

class GraphView {
  /** The collapsed types. @type {Set<string>} */
  collapsed = new Set();
  /** Absent while nothing is searched for. @type {GraphNode[] | undefined} */
  matches;
  /** The index of the match that "Next" has led to. */
  current = -1;
  arrows = 0;
  /** The text in the search field, which is ahead of the URL while the user types. */
  typed = param("search");
  searchTimer = 0;

  /** @param {Graph} graph @param {string} stack @param {Visit} visit */
  constructor(graph, stack, visit) {
    this.graph = graph;
    this.stack = stack;
    this.visit = visit;
    this.groups = groupsOf(graph.nodes);
    this.chosen = graph.nodes.find((node) => node.id === param("around"));
    this.canvas = new GraphCanvas({
      stack,
      chosen: this.chosen,
      linkTo: (node) => this.linkTo(node),
      open: (group) => this.open(group),
      signal: visit.signal,
    });
    visit.signal.addEventListener("abort", () => clearTimeout(this.searchTimer));
    this.change({});
  }

  /** @param {GraphNode} node */
  linkTo(node) {
    if (node.failedIn) return to.progress(node.failedIn);
    return node === this.chosen
      ? to.resource(node.id)
      : href("graph", { stack: node.stack ?? this.stack, around: node.id });
  }

  /** Changes parameters of the URL, and draws the graph that it then names. @param {Query} changes */
  change(changes) {
    // A screen that has been left must not write to the URL of the next.
    if (this.visit.signal.aborted) return;
    history.replaceState(null, "", here(changes));
    const all = { collapsed: new Set(this.groups.map((group) => group.type)), expanded: new Set() }[param("groups")];
    this.collapsed = all ?? collapsedAtFirst(this.groups);
    for (const type of this.toggled()) {
      if (!this.collapsed.delete(type)) this.collapsed.add(type);
    }
    this.matches = search(this.graph.nodes);
    this.current = -1;
    this.draw(this.matches ?? []);
    this.fit(this.matches ?? []);
  }

  /** @param {GraphNode[]} wanted The resources to take out of collapsed groups. */
  draw(wanted) {
    const folded = fold(this.graph, this.groups, this.collapsed, this.chosen ? [this.chosen, ...wanted] : wanted);
    this.arrows = folded.arrows.length;
    this.canvas.show(folded, new Set(this.matches));
    this.visit.redraw();
  }

  /** @param {GraphNode[]} nodes */
  fit(nodes) {
    const wanted = new Set(nodes);
    this.canvas.fit(
      this.canvas.boxes.flatMap((box, index) => (box.members.some((node) => wanted.has(node)) ? index : [])),
    );
  }

  /** The types that the user has expanded or collapsed one by one. */
  toggled() {
    return new Set(param("toggled").split(",").filter(Boolean));
  }

  /** @param {Group} group */
  toggle({ type }) {
    const toggled = this.toggled();
    if (!toggled.delete(type)) toggled.add(type);
    this.change({ toggled: [...toggled].join(",") });
  }

  /** Expands a group. The rest of one that is too large for that is in the list of resources. @param {Group} group */
  open(group) {
    if (this.collapsed.has(group.type)) this.toggle(group);
    else navigate(href("resources", { stack: this.stack, type: group.type }));
  }

  /** @param {Event} event */
  onInput(event) {
    this.typed = /** @type {HTMLInputElement} */ (event.target).value;
    clearTimeout(this.searchTimer);
    this.searchTimer = setTimeout(() => this.change({ search: this.typed }), SEARCH_DELAY);
  }

  /** Goes to the next match. @param {SubmitEvent} event */
  onSubmit(event) {
    event.preventDefault();
    clearTimeout(this.searchTimer);
    if (this.typed !== param("search")) this.change({ search: this.typed });
    if (!this.matches?.length) return;
    this.current = (this.current + 1) % this.matches.length;
    const match = this.matches[this.current];
    if (this.canvas.boxes.some((box) => box.group && box.members.includes(match)))
      this.draw(this.matches.slice(this.current));
    this.fit([match]);
    this.visit.redraw();
  }

  searchForm() {
    return html`
      <form class="graph-search" role="search" @submit=${(/** @type {SubmitEvent} */ event) => this.onSubmit(event)}>
        <label>Search<input type="search" name="search" placeholder="Label or type" autocomplete="off" .value=${this.typed} @input=${(/** @type {Event} */ event) => this.onInput(event)}></label>
        <button aria-label="Next match">Next</button>
      </form>`;
  }

  searchResult() {
    if (!this.matches) return plural(this.graph.nodes.length, "resource");
    const count = number(this.matches.length);
    if (this.current >= 0)
      return `${number(this.current + 1)} of ${count}: ${clean(this.matches[this.current].logical_id)}`;
    return this.matches.length === 1 ? "1 match" : `${count} matches`;
  }

  /** The legend of a mark, which also finds its resources. @param {"drifted" | "failed"} mark @param {number} count */
  markButton(mark, count) {
    const isPressed = param("mark") === mark;
    if (!count && !isPressed) return nothing;
    return html`<button aria-pressed=${isPressed} @click=${() => this.change({ mark: isPressed ? "" : mark })}>${markIcon(mark)}${number(count)} ${mark}</button>`;
  }

  /** @param {Group} group */
  groupRow(group) {
    const counts = countMarks(group.members);
    const marks = /** @type {const} */ (["failed", "drifted"])
      .filter((mark) => counts[mark])
      .map((mark) => html`<span>${markIcon(mark)}${number(counts[mark])} ${mark}</span>`);
    const type = clean(group.type)
      .split(/(?<=::|_)/)
      .map((piece) => html`${piece}<wbr>`);
    const content = html`<span class="type">${type}</span><span class="quiet">${number(group.members.length)}</span>${marks.length ? html`<span class="group-marks">${marks}</span>` : nothing}`;
    return group.members.length > 1
      ? html`<li><button aria-expanded=${!this.collapsed.has(group.type)} @click=${() => this.toggle(group)}>${content}</button></li>`
      : html`<li><div>${content}</div></li>`;
  }

  /** @param {boolean} showsDrift Whether the user may see the stack's drift. */
  view(showsDrift) {
    const { drifted, failed } = countMarks(this.graph.nodes);
    const all = (/** @type {string} */ groups) => () => this.change({ groups, toggled: "" });
    return html`
      ${this.arrows > MOST_ARROWS ? notice("blue", `Not drawn: ${plural(this.arrows, "arrow")}`, "Point at a resource to see its own, or collapse a group.") : nothing}
      <div class="graph-screen">
        <section class="card graph-groups" aria-labelledby="graph-groups">
          <h2 id="graph-groups">Groups</h2>
          <div class="buttons"><button @click=${all("expanded")}>Expand all</button><button @click=${all("collapsed")}>Collapse all</button></div>
          <ul>${this.groups.map((group) => this.groupRow(group))}</ul>
        </section>
        <div class="card graph-card">
          <div class="graph-bar">
            <span role="status" class="quiet">${this.searchResult()}</span>
            ${this.markButton("failed", failed)}${this.markButton("drifted", drifted)}
            ${this.canvas.controls()}
          </div>
          ${this.canvas.frame}
        </div>
      </div>
      <p id="graph-help" class="quiet">
        Drag to pan, and scroll or pinch to zoom. Keys: arrows, +, − and 0.
        ${showsDrift ? "Drift is as of the last sync." : "Drift is not shown: that needs the permission to plan this stack."}
      </p>`;
  }
}

const chooseStack = (/** @type {Event} */ event) =>
  navigate(href("graph", { stack: /** @type {HTMLSelectElement} */ (event.target).value }));

/** @param {Visit} visit @returns {Promise<Screen>} */
export async function graphScreen(visit) {
  const stacks = await loadStackNames();
  const name = param("stack") || stacks[0]?.name;
  if (!name) return { title: "Graph", view: () => html`${heading("Graph")}${empty("No stacks")}` };
  const stack = await loadStack(name);
  const graph = await loadGraph(name, stack);
  const drawing = graph.nodes.length ? new GraphView(graph, name, visit) : undefined;
  const chosen = drawing?.chosen;
  const about = `An arrow points to a dependency. ${chosen ? "" : "Choose a resource to see its neighbours."}`;
  const actions =
    chosen &&
    html`<a class="button" href=${href("graph", { stack: name })}>Whole stack</a><a class="button" href=${to.resource(chosen.id)}>Open resource</a>`;
  /** @type {[string, string][]} */
  const names = stacks.map((other) => [other.name, other.name]);
  const view = () => html`
    ${heading(chosen ? `Around ${clean(chosen.logical_id)}` : "Graph", { about, actions })}
    <div class="filters graph-filters"><div @change=${chooseStack}>${choice("Stack", "stack", names, name)}</div>${drawing?.searchForm()}</div>
    ${drawing?.view(stack?.drifted !== undefined) ?? empty("This stack has no resources")}`;
  return { title: `Graph of ${name}`, view };
}
