// Reads a plan as the CLI does (`crates/cli/src/ui/plan.rs`). It uses nothing of the browser.

import { encoded, isObject, name, same } from "./literal.js";
import { changedLines, valueLines } from "./value_diff.js";

/** @import { Change, Json, Place, Plan, Property, Setting } from "./types.js" */
/** @import { Line } from "./value_diff.js" */
/** @typedef {{name: string, lines: Line[], forces: string, place?: Place}} Row */
/** @typedef {{action: string, label: string, from?: string, id?: string, place?: Place, rows: Row[]}} Inner */
/** @typedef {{notes: string[], rows: Row[], outputs?: string[], warnings: string[], inner: Inner[]}} Details */
/** @typedef {{action: string, type: string, label: string, id?: string}} Loss Something whose data can be lost. */
/**
 * @typedef {object} Item One entry of a plan.
 * @property {string} action The action that it shows.
 * @property {string[]} groups The actions that it is counted under, those of a module's objects included.
 * @property {string} type
 * @property {string} label
 * @property {string} [stack]
 * @property {string} [target]
 * @property {string} [id] The native id of the object that it removes. A label does not say which object that is.
 * @property {Place} [place]
 * @property {() => Details} details Computed only for the entries on the page.
 */

/** The actions, most destructive first. @type {Record<string, {symbol: string, verb: string, tone: string}>} */
export const ACTIONS = {
  delete: { symbol: "−", verb: "delete", tone: "red" },
  expire: { symbol: "!", verb: "expire", tone: "red" },
  replace: { symbol: "±", verb: "replace", tone: "orange" },
  "replace-cleanup": { symbol: "−", verb: "clean up", tone: "red" },
  overwrite: { symbol: "«", verb: "overwrite", tone: "orange" },
  forget: { symbol: "−", verb: "forget", tone: "violet" },
  "replace-retained": { symbol: "−", verb: "let go", tone: "violet" },
  invoke: { symbol: "!", verb: "invoke", tone: "orange" },
  attach: { symbol: "+", verb: "attach", tone: "orange" },
  update: { symbol: "~", verb: "update", tone: "blue" },
  read: { symbol: "<=", verb: "read", tone: "blue" },
  move: { symbol: ">", verb: "move", tone: "violet" },
  adopt: { symbol: "«", verb: "adopt", tone: "violet" },
  create: { symbol: "+", verb: "create", tone: "green" },
  setting: { symbol: "~", verb: "configure", tone: "grey" },
};
const REMOVALS = ["delete", "forget", "replace-cleanup", "replace-retained"];
export const MODULE_TYPE = "TERRAFORM::Module::Call";
const ORDER = Object.keys(ACTIONS);

/** @param {string} action */
export const styleOf = (action) => ACTIONS[action] ?? { symbol: "?", verb: action, tone: "grey" };

/** Sorts actions; those of a newer server come first. @param {string} one @param {string} other */
export const byDanger = (one, other) => ORDER.indexOf(one) - ORDER.indexOf(other);

/** @param {Json} value @param {Json} part @returns {boolean} */
const has = (value, part) =>
  same(value, part) || (typeof value === "object" && Object.values(value ?? {}).some((it) => has(it, part)));

/** A property with its partly known strings in the place of their placeholders. @param {Property} property */
function merged(property) {
  if (!property.partial_texts) return property;
  const copy = structuredClone(property);
  for (const [pointer, parts] of Object.entries(property.partial_texts)) {
    const keys = `after${pointer}`.split("/").map((it) => it.replaceAll("~1", "/").replaceAll("~0", "~"));
    const last = keys.pop() ?? "";
    const parent = keys.reduce(
      (/** @type {Json} */ value, it) => (value && Object.hasOwn(value, it) ? value[it] : undefined),
      copy,
    );
    const placeholder = parent && Object.hasOwn(parent, last) ? parent[last] : undefined;
    // An unchanged secret must stay equal to its old value.
    if (!isObject(placeholder) || has(property.before, placeholder)) continue;
    if (parts.length > 1) parent[last] = { $parts: parts };
    else if (parts[0]?.text !== undefined) parent[last] = parts[0].text;
    else if (parts[0]?.unknown !== undefined) parent[last] = { $unknown: [parts[0].unknown] };
    else if (placeholder.$unknown && parts[0]?.secret !== undefined) placeholder.$will_be_secret = true;
  }
  return copy;
}

/** The properties that a change sets. A create without placeholders has only `diff`. @param {Change} change @returns {Property[]} */
function propertiesOf({ properties, diff, action }) {
  if (properties) return properties.map(merged);
  if (action === "no-op" || !isObject(diff?.desired)) return [];
  const current = new Map(Object.entries(diff?.current ?? {}));
  return Object.entries(diff?.desired)
    .filter(([it, value]) => !same(current.get(it), value))
    .map(([it, value]) => ({ name: it, before: encoded(current.get(it), false), after: encoded(value, false) }));
}

/** The reasons for a change that its properties do not give. @param {Change} change @param {Property[]} properties */
function causes(change, properties) {
  const isShown = (/** @type {string} */ kind) => {
    if (kind === "replacement") return properties.some((property) => property.forces_replacement?.length);
    if (kind === "property") return properties.length > 0;
    return kind === "new" || kind === "setting";
  };
  return (change.cause ?? []).filter((link) => !isShown(link.kind)).map((link) => link.text);
}

/** @param {Property} property @param {string} action @returns {Row} */
function row(property, action, shownName = name(property.name)) {
  const { before, after, unordered, place, forces_replacement: paths = [] } = property;
  const inside = paths.length === 1 && paths[0] === property.name ? "" : `: ${paths.join(", ")}`;
  // An attachment is replaced with its object, although the name that it has stays the same.
  const isWhole = ["create", "read"].includes(action) || (paths.length > 0 && same(before, after));
  const lines = isWhole && after !== undefined ? valueLines(after) : changedLines(before, after, unordered);
  return { name: shownName, lines, forces: paths.length ? `forces replacement${inside}` : "", place };
}

/** Whether a property is a result that a data source has yet to give. @param {Property} property */
function isResult(property) {
  return property.before === undefined && same(property.after, { $unknown: [] });
}

/** All arguments of a data source, and then their differences from those of its last read. @param {Property[]} all */
function argumentRows(all) {
  const wasRead = all.some((it) => it.before !== undefined);
  const changed = wasRead ? all.filter((it) => !same(it.before, it.after) && !isResult(it)) : [];
  return [
    ...all.filter((it) => it.after !== undefined).map((it) => row(it, "read")),
    ...changed.map((it) => row(it, "update", `${name(it.name)} (since the last read)`)),
  ];
}

/** @param {Change} change @param {string} action @returns {Details} */
function detailsOf(change, action) {
  if (action === "move") {
    const from = change.moved_from ?? {};
    const origin = ["stack", "label", "target"]
      .filter((it) => it in from)
      .map((it) => `${it} ${from[it]}`)
      .join(", ");
    const destination = from.target && change.target ? ` to ${change.target}` : "";
    return {
      notes: [`from ${origin}${destination}; nothing changes at the provider`],
      rows: [],
      warnings: [],
      inner: [],
    };
  }
  const isElsewhere = (/** @type {Place | undefined} */ it) =>
    it?.line !== change.place?.line || it?.file !== change.place?.file;
  const properties = propertiesOf(change).map((it) => ({ ...it, place: isElsewhere(it.place) ? it.place : undefined }));
  const inner = (change.inner_changes ?? []).toSorted((one, other) => byDanger(one.action, other.action));
  const notes = causes(change, properties);
  // This property only orders the steps.
  const shown = properties.filter((it) => !change.depends_on || it.name !== "depends_on");
  if (shown.length < properties.length) notes.push(`depends on \`${change.depends_on?.join("`, `")}\``);
  return {
    notes,
    rows: [
      ...(action === "read" ? argumentRows(shown) : shown.map((it) => row(it, action))),
      ...(change.defaults ?? []).map((it) => row(it, action)),
      ...(change.settings ?? []).map((it) => row(it, action, `(${it.name})`)),
    ],
    outputs: change.outputs?.map(name),
    warnings: change.warnings ?? [],
    inner: inner.map((it) => ({
      action: it.action,
      label: it.address,
      from: it.moved_from,
      id: it.id,
      place: it.place,
      rows:
        it.action === "read"
          ? argumentRows(it.properties ?? [])
          : (it.properties ?? []).map((property) => row(property, it.action)),
    })),
  };
}

/** The name of the shared policy that a setting attaches, if it does. @param {Setting} setting @returns {string | undefined} */
export const attachedPolicy = ({ kind, name: label, after }) =>
  // A plan escapes a key that begins with `$`.
  kind === "policy" && after?.$$ref ? label : undefined;

/** @param {Setting} setting @param {Map<string, string>} policyTypes The types of shared policies, by name. */
function settingAction(setting, policyTypes) {
  const { kind, before, after } = setting;
  if (after === undefined) return "delete";
  const shared = attachedPolicy(setting);
  const type = shared ? policyTypes.get(shared) : after?.Type;
  if (kind === "policy" && type === "ttl") return "expire";
  // A policy of an unknown type may be a TTL, so it is not shown in green.
  if (shared && !type) return "attach";
  return before === undefined ? "create" : "update";
}

/** @param {Setting} setting @param {string} action @returns {Item} */
function settingItem(setting, action) {
  const { before, after, effect } = setting;
  const isChanged = before !== undefined && after !== undefined;
  // For a policy that is added or removed, the effect makes the value redundant.
  const rows = () => (effect && !isChanged ? [] : [row({ ...setting, place: undefined }, action, "value")]);
  const details = () => ({ notes: effect ? [effect] : [], rows: rows(), warnings: [], inner: [] });
  return {
    action,
    groups: [action === "expire" ? action : "setting"],
    type: setting.kind,
    label: setting.name,
    stack: setting.stack,
    place: setting.place,
    details,
  };
}

/** `aws_subnet` of `module.vpc.aws_subnet.private["a"]`. @param {string} address */
const innerType = (address) => address.replaceAll(/\[(?:"(?:[^"\\]|\\.)*"|\d+)\]/g, "").split(".").at(-2) ?? "";

/** @param {Change} change */
function pluginOf(change) {
  return `plugin ${change.resource_type.split("::")[0]}`;
}

/** A test of whether a change could be at another target (`crates/cli/src/ui/plan_targets.rs`). @param {Plan} plan */
function ambiguousTargets(plan) {
  /** The targets of all resources, of each plugin and of each stack. @type {Map<string, Set<string>>} */
  const targets = new Map();
  for (const change of plan.changes.filter((it) => it.stack !== "$targets")) {
    for (const group of ["all", pluginOf(change), `stack ${change.stack}`]) {
      const own = targets.get(group) ?? new Set();
      for (const target of [change.target, change.new_target]) if (target) own.add(target);
      targets.set(group, own);
    }
  }
  const hasSeveral = (/** @type {string} */ group) => (targets.get(group)?.size ?? 0) > 1;
  return (/** @type {Change} */ change) =>
    hasSeveral(change.resource_type === MODULE_TYPE ? "all" : pluginOf(change)) ||
    (Boolean(change.has_other_targets) && !hasSeveral(`stack ${change.stack}`));
}

/**
 * The entries of a plan, most destructive first, and their numbers by action.
 * @param {Plan} plan @param {Map<string, string>} policyTypes The types of shared policies, by name.
 */
export function readPlan(plan, policyTypes) {
  /** @type {Item[]} */
  const items = [];
  /** @type {Record<string, number>} */
  const counts = {};
  /** @type {Loss[]} */
  const destroyed = [];
  let unchanged = 0;
  const isAmbiguous = ambiguousTargets(plan);
  for (const change of plan.changes) {
    const action = change.shown_action;
    if (action === "no-op" || action === "record") {
      if (!change.resource_type.includes("::DataSource::")) unchanged++;
      continue;
    }
    const { logical_id: label, resource_type: type, place } = change;
    // The objects of a module have ids of their own.
    const namesObject = REMOVALS.includes(action) && !change.inner_changes?.length;
    const id = namesObject && change.physical_resource_id !== label ? change.physical_resource_id : undefined;
    const inner = (change.inner_changes ?? []).map((it) => ({
      action: it.action,
      type: `${innerType(it.address)} in module ${label}`,
      label: it.address,
      id: it.id,
      destroys: it.destroys,
    }));
    // An update destroys only objects of its module, and those are listed themselves.
    const all = [{ action, type, label, id, destroys: change.destroys && action !== "update" }, ...inner];
    for (const it of all) {
      counts[it.action] = (counts[it.action] ?? 0) + 1;
      if (it.destroys) destroyed.push(it);
    }
    const stack = change.stack === "$targets" ? undefined : change.stack;
    const isImplied = !isAmbiguous(change);
    // A move names its targets in its note.
    const target = isImplied || action === "move" ? "" : [change.target, change.new_target].filter(Boolean).join(" → ");
    const groups = all.map((it) => it.action).toSorted(byDanger);
    items.push({ action, groups, type, label, stack, target, id, place, details: () => detailsOf(change, action) });
  }
  for (const setting of plan.settings ?? []) {
    const item = settingItem(setting, settingAction(setting, policyTypes));
    items.push(item);
    counts[item.groups[0]] = (counts[item.groups[0]] ?? 0) + 1;
    if (item.action === "expire") destroyed.push({ action: "expire", label: item.label, type: setting.effect ?? "" });
  }
  return {
    items: items.toSorted((one, other) => byDanger(one.groups[0], other.groups[0])),
    destroyed: destroyed.toSorted((one, other) => byDanger(one.action, other.action)),
    counts,
    unchanged,
  };
}
