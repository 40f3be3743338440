// The difference between two values of a plan, down to the changed key, element or line.

import { plural } from "./format.js";
import {
  block,
  canonical,
  hasMembers,
  holdsSecret,
  inline,
  isMultiline,
  isSecret,
  key,
  line,
  lookalikes,
  marked,
  same,
} from "./literal.js";

/** @import { Json } from "./types.js" */
/** @typedef {"plain" | "removed" | "added" | "note"} Tone */
/** @typedef {{tone: Tone, depth: number, text: string, changed?: [number, number]}} Line */
/** @typedef {{equal: boolean, old: number[], now: number[]}} Run */

/** Lists with more pairs of items than this are shown as removed and added whole. */
const MOST_PAIRS = 4_000_000;

/** Runs of equal and of differing items, as indexes. @param {string[]} old @param {string[]} now */
function runs(old, now) {
  let [start, oldEnd, nowEnd] = [0, old.length, now.length];
  while (start < oldEnd && start < nowEnd && old[start] === now[start]) start++;
  while (start < oldEnd && start < nowEnd && old[oldEnd - 1] === now[nowEnd - 1])
    [oldEnd, nowEnd] = [oldEnd - 1, nowEnd - 1];
  const width = nowEnd - start + 1;
  const size = (oldEnd - start + 1) * width;
  // The length of the longest common subsequence from each pair of indexes on.
  const common = new Uint16Array(size > MOST_PAIRS ? 0 : size);
  const cell = (/** @type {number} */ i, /** @type {number} */ j) => (i - start) * width + j - start;
  for (let i = common.length ? oldEnd - 1 : -1; i >= start; i--) {
    for (let j = nowEnd - 1; j >= start; j--) {
      const at = cell(i, j);
      common[at] = old[i] === now[j] ? common[at + width + 1] + 1 : Math.max(common[at + width], common[at + 1]);
    }
  }
  /** @type {Run[]} */
  const found = [];
  for (let [i, j] = [0, 0]; i < old.length || j < now.length;) {
    const equal = i < start || (i >= oldEnd && j >= nowEnd) || (i < oldEnd && j < nowEnd && old[i] === now[j]);
    if (found.at(-1)?.equal !== equal) found.push({ equal, old: [], now: [] });
    const run = found[found.length - 1];
    const removes = !equal && i < oldEnd && (j >= nowEnd || !(common[cell(i + 1, j)] < common[cell(i, j + 1)]));
    if (equal || removes) run.old.push(i++);
    if (!removes) run.now.push(j++);
  }
  return found;
}

/** The indexes of the items that have no equal in the other list. @param {string[]} own @param {string[]} other */
function unmatched(own, other) {
  const available = new Map();
  for (const item of other) available.set(item, (available.get(item) ?? 0) + 1);
  return [...own.keys()].filter((at) => {
    const left = available.get(own[at]) ?? 0;
    available.set(own[at], left - 1);
    return left <= 0;
  });
}

/** Whether two values are compared part by part. @param {Json} old @param {Json} now */
function isNested(old, now) {
  if (marked(old) !== undefined && marked(now) !== undefined)
    return !holdsSecret(now) && (isMultiline(old) || isMultiline(now));
  return (hasMembers(old) && hasMembers(now)) || (Array.isArray(old) && Array.isArray(now));
}

/** Marks the whole words in which two lines differ. @param {Line} old @param {Line} now */
function markChange(old, now) {
  const [was, is] = [old, now].map((it) => it.text.match(/\w+|[^]/gu) ?? []);
  const most = Math.min(was.length, is.length);
  let [head, tail] = [0, 0];
  while (head < most && was[head] === is[head]) head++;
  while (head + tail < most && was.at(-1 - tail) === is.at(-1 - tail)) tail++;
  const [from, rest] = [was.slice(0, head), was.slice(was.length - tail)].map((it) => it.join("").length);
  if (from + rest > 2) for (const it of [old, now]) it.changed = [from, it.text.length - rest];
}

/** The members that the other object lacks. @param {Json} own @param {Json} other */
const only = (own, other) =>
  Object.keys(own).flatMap((it) => (Object.hasOwn(other, it) ? [] : block(own[it], `${key(it)} = `)));

/** @param {string[]} lines @param {number[]} indexes */
const shown = (lines, indexes) => indexes.map((at) => line(lines[at].replace(/\n$/, "")));

class Lines {
  /** @type {Line[]} */
  all = [];

  /** @param {Tone} tone @param {number} depth @param {string[]} texts */
  push(tone, depth, texts) {
    for (const text of texts) this.all.push({ tone, depth, text });
  }

  /** @param {number} depth @param {number} count @param {string} noun */
  unchanged(depth, count, noun) {
    if (count > 0) this.push("note", depth, [`(${plural(count, `unchanged ${noun}`)})`]);
  }

  /** Removed lines, then added ones. @param {number} depth @param {string[]} old @param {string[]} now */
  swap(depth, old, now) {
    const first = this.all.length;
    this.push("removed", depth, old);
    this.push("added", depth, now);
    if (old.length !== now.length) return;
    for (const at of old.keys()) markChange(this.all[first + at], this.all[first + old.length + at]);
    const note = lookalikes(old.join("\n"), now.join("\n"));
    if (note) this.push("note", depth, [note]);
  }

  /** @param {string} name Empty for a property itself. @param {Json} before @param {Json} after @param {number} depth */
  entry(name, before, after, depth, unordered = false) {
    const lead = name && `${name} = `;
    // The old value may have the same secret in it, not yet marked as one.
    const old = before !== undefined && holdsSecret(after) ? { $secret: null } : before;
    if (isSecret(after)) return this.push("added", depth, [`${lead}(secret)`]);
    if (same(old, after)) return this.push("note", depth, [`${lead}(unchanged, sent again)`]);
    if (!isNested(old, after)) {
      return this.swap(depth, old === undefined ? [] : block(old, lead), after === undefined ? [] : block(after, lead));
    }
    if (name) this.push("plain", depth, [name]);
    this.nested(old, after, name ? depth + 1 : depth, unordered);
  }

  /** @param {Json} old @param {Json} now @param {number} depth */
  nested(old, now, depth, unordered = false) {
    if (Array.isArray(now)) this.list(old, now, depth, unordered);
    else if (hasMembers(now)) this.object(old, now, depth);
    else this.text(marked(old) ?? "", marked(now) ?? "", depth);
  }

  /** @param {Json} old @param {Json} now @param {number} depth */
  object(old, now, depth) {
    const shared = Object.keys(now).filter((it) => Object.hasOwn(old, it));
    const changed = shared.filter((it) => !same(old[it], now[it]));
    for (const it of changed) this.entry(key(it), old[it], now[it], depth);
    this.swap(depth, only(old, now), only(now, old));
    this.unchanged(depth, shared.length - changed.length, "key");
  }

  /** @param {Json[]} old @param {Json[]} now @param {number} depth @param {boolean} unordered */
  list(old, now, depth, unordered) {
    const [was, is] = [old.map(canonical), now.map(canonical)];
    const [removed, added] = unordered ? [unmatched(was, is), unmatched(is, was)] : [[], []];
    if (removed.length + added.length > 0) {
      this.elements(
        removed.map((at) => old[at]),
        now,
        added,
        depth,
      );
      return this.unchanged(depth, now.length - added.length, "item");
    }
    for (const run of runs(was, is)) {
      if (run.equal) this.unchanged(depth, run.old.length, "item");
      else
        this.elements(
          run.old.map((at) => old[at]),
          now,
          run.now,
          depth,
        );
    }
  }

  /**
   * Elements that take the place of others. Large ones that correspond to each other are compared part by part.
   * @param {Json[]} removed @param {Json[]} list @param {number[]} added Indexes into `list`. @param {number} depth
   */
  elements(removed, list, added, depth) {
    let paired = 0;
    for (; paired < Math.min(removed.length, added.length); paired++) {
      const [old, now] = [removed[paired], list[added[paired]]];
      if (!isNested(old, now) || same(old, now) || block(old).length + block(now).length === 2) break;
      const names = hasMembers(now) ? Object.keys(now).filter((it) => /^(name|key|id|sid)$/i.test(it)) : [];
      const name = names.find((it) => typeof now[it] === "string" && old[it] === now[it]);
      this.push("plain", depth, [`[${added[paired]}]${name ? `  ${name} = ${inline(now[name])}` : ""}`]);
      this.nested(old, now, depth + 1);
    }
    const now = added.slice(paired).map((at) => list[at]);
    // A value that has become a secret must not be shown beside it.
    const hides = now.some(holdsSecret);
    const old = removed.slice(paired).flatMap((it) => (hides && typeof it === "string" ? ["(secret)"] : block(it)));
    this.swap(
      depth,
      old,
      now.flatMap((it) => block(it)),
    );
  }

  /** A line diff, with two lines of context around each change. @param {string} before @param {string} after @param {number} depth */
  text(before, after, depth) {
    const [old, now] = [before, after].map((text) => text.match(/[^\n]*\n|[^\n]+/g) ?? []);
    const found = runs(old, now);
    for (const [at, run] of found.entries()) {
      const [head, tail] = [at > 0 ? 2 : 0, at < found.length - 1 ? 2 : 0];
      if (!run.equal) this.swap(depth, shown(old, run.old), shown(now, run.now));
      else if (run.old.length <= head + tail + 1) this.push("plain", depth, shown(old, run.old));
      else {
        this.push("plain", depth, shown(old, run.old.slice(0, head)));
        this.unchanged(depth, run.old.length - head - tail, "line");
        this.push("plain", depth, shown(old, run.old.slice(run.old.length - tail)));
      }
    }
    const ends = after.endsWith("\n");
    if (before.endsWith("\n") !== ends)
      this.push("note", depth, [`(${ends ? "now" : "no longer"} ends with a newline)`]);
  }
}

/** The lines of a value that changes. A side that is not set is `undefined`. @param {Json} before @param {Json} after */
export function changedLines(before, after, unordered = false) {
  const lines = new Lines();
  lines.entry("", before, after, 0, unordered);
  return lines.all;
}

/** The lines of one value. @param {Json} value @returns {Line[]} */
export const valueLines = (value) =>
  block(value).map((text) => ({ tone: value?.$unknown ? "note" : "plain", depth: 0, text }));
