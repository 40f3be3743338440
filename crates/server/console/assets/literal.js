// The values of a plan as text, in the CLI's notation. Two different values never read the same.

import { codePoint } from "./format.js";

/** @import { Json } from "./types.js" */

/** The width at which an object or a list is broken into lines. */
const WIDTH = 72;
/** Characters that are invisible, pass for a space, join their neighbour or begin a marker. */
const HIDDEN = /(?! )[\p{C}\p{Z}\p{Grapheme_Extend}\p{Default_Ignorable_Code_Point}\u1100-\u11ff\u2800\ufffc‹]/gu;
/** The start of a text that would pass for an unknown value. */
const FORGED = /\((?=known after apply)/g;
/** Stands around each marker in a marked string. */
const FENCE = "\ufdd0";
/** @type {Record<string, string>} */
const ESCAPES = { '"': '\\"', "\\": "\\\\", "\n": "\\n", "\r": "\\r", "\t": "\\t" };

/** @param {Json} value */
export const isObject = (value) => typeof value === "object" && value !== null && !Array.isArray(value);

/** @param {Json} value */
export const isSecret = (value) => isObject(value) && "$secret" in value;

/** Whether a value is a secret, or a string with one in it. @param {Json} value */
export const holdsSecret = (value) =>
  isSecret(value) || Boolean(value?.$parts?.some((/** @type {Json} */ part) => "secret" in part));

/** Whether a value is an object, and not a placeholder. @param {Json} value */
export const hasMembers = (value) => isObject(value) && !["$secret", "$unknown", "$parts"].some((it) => it in value);

/** Converts a plain value to the notation of plans. @param {Json} value @param {boolean} [masks] Whether `{"no_echo": true}` is a secret. @returns {Json} */
export function encoded(value, masks = true) {
  if (Array.isArray(value)) return value.map((item) => encoded(item, masks));
  if (!isObject(value)) return value;
  const members = Object.entries(value);
  if (masks && members.length === 1 && value.no_echo === true) return { $secret: 0 };
  return Object.fromEntries(
    members.map(([it, member]) => [it.startsWith("$") ? `$${it}` : it, encoded(member, masks)]),
  );
}

/** A text that is equal for equal values. @param {Json} value @returns {string} */
export function canonical(value) {
  if (Array.isArray(value)) return `[${value.map(canonical).join()}]`;
  if (!isObject(value)) return typeof value === "string" ? JSON.stringify(value) : String(value);
  return `{${Object.keys(value)
    .toSorted()
    .map((it) => `${JSON.stringify(it)}:${canonical(value[it])}`)
    .join()}}`;
}

/** @param {Json} one @param {Json} other */
export const same = (one, other) => one === other || canonical(one) === canonical(other);

/** @param {string} text */
const escaped = (text) =>
  text
    .replace(/["\\\n\r\t]/g, (letter) => ESCAPES[letter])
    .replace(HIDDEN, codePoint)
    .replace(FORGED, codePoint);

/** @param {string} text */
const reference = (text) => text.split('"').map(escaped).join('"');

/** @param {string} text */
const unmarked = (text) => text.replaceAll(FENCE, `${FENCE}‹U+FDD0›${FENCE}`);

/** @param {{text?: string, unknown?: string, secret?: string}} part */
function markedPart({ text, unknown, secret }) {
  if (text !== undefined) return unmarked(text);
  let marker = "‹not shown›";
  if (unknown !== undefined) marker = `(known after apply: ${reference(unknown)})`;
  else if (secret !== undefined) marker = secret ? `‹secret: ${reference(secret)}›` : "‹secret›";
  return `${FENCE}${marker}${FENCE}`;
}

/** A string, or a partly known one, with its markers fenced. @param {Json} value @returns {string | undefined} */
export const marked = (value) =>
  typeof value === "string" ? unmarked(value) : value?.$parts?.map(markedPart).join("");

/** @param {string} text */
const quoted = (text) =>
  `"${text
    .split(FENCE)
    .map((piece, at) => (at % 2 ? piece : escaped(piece)))
    .join("")}"`;

/** Whether a value is a string with a line break before its end. @param {Json} value */
export const isMultiline = (value) => marked(value)?.slice(0, -1).includes("\n") ?? false;

/** One line of a marked string: as it is, or quoted if it would hide something. @param {string} text */
export function line(text) {
  const pieces = text.split(FENCE);
  const hides = pieces.some((piece, at) => at % 2 === 0 && (piece.search(HIDDEN) >= 0 || piece.search(FORGED) >= 0));
  return hides || text.endsWith(" ") || (text.startsWith('"') && text.endsWith('"')) ? quoted(text) : pieces.join("");
}

/** A name, quoted unless it is a plain word. @param {string} text */
export const name = (text) => (/^[A-Za-z_][\w./-]*$/.test(text) ? text : `"${escaped(text)}"`);

/** A key inside a value. @param {string} text */
export const key = (text) => name(text.replace(/^\$/, ""));

/** A value on one line. @param {Json} value @returns {string} */
export function inline(value) {
  const text = marked(value);
  if (text !== undefined) return quoted(text);
  if (Array.isArray(value)) return `[${value.map(inline).join(", ")}]`;
  if (!isObject(value)) return String(value);
  if (isSecret(value)) return "(secret)";
  if (value.$unknown) {
    const from = value.$unknown.map(reference).join(", ");
    return `(${value.$will_be_secret ? "secret, " : ""}known after apply${from && `: ${from}`})`;
  }
  const members = Object.entries(value).map(([it, member]) => `${key(it)} = ${inline(member)}`);
  return members.length ? `{ ${members.join("; ")} }` : "{}";
}

/** @param {Json} value @returns {Json[]} */
const children = (value) => (Array.isArray(value) || hasMembers(value) ? Object.values(value) : []);

/** @param {Json} value @returns {boolean} */
const hasMultiline = (value) => isMultiline(value) || children(value).some(hasMultiline);

/** A value on as many lines as it needs. @param {Json} value @param {string} [lead] @returns {string[]} */
export function block(value, lead = "") {
  if (!hasMultiline(value)) {
    const text = inline(value);
    if (text.length <= WIDTH || children(value).length === 0) return [lead + text];
  }
  /** @param {string} open @param {string[]} inner @param {string} close */
  const around = (open, inner, close) => [lead + open, ...inner.map((text) => `  ${text}`), close];
  if (Array.isArray(value))
    return around(
      "[",
      value.flatMap((item) => block(item)),
      "]",
    );
  if (hasMembers(value))
    return around(
      "{",
      Object.keys(value).flatMap((it) => block(value[it], `${key(it)} = `)),
      "}",
    );
  return around('"""', (marked(value) ?? "").split("\n").map(line), '"""');
}

/** Names the code points in which two texts differ, if they might look the same. @param {string} old @param {string} now */
export function lookalikes(old, now) {
  const [was, is] = [old, now].map((text) => Array.from(text, (letter) => letter.codePointAt(0) ?? 0));
  const pairs = was.length === is.length ? was.flatMap((code, at) => (code === is[at] ? [] : [[code, is[at]]])) : [];
  if (pairs.length === 0 || pairs.some((pair) => pair.every((code) => code < 128))) return undefined;
  const first = pairs[0].map((code) => `U+${code.toString(16).toUpperCase().padStart(4, "0")}`).join(" → ");
  return `(${first}${pairs.length > 1 ? `, and ${pairs.length - 1} more` : ""})`;
}
