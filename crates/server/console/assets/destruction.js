// The losses that a plan causes, for its red box and for the buttons that agree to it.

import { html, nothing } from "./vendor/lit-html.js";
import { clean, number, plural } from "./format.js";
import { actionBadge } from "./parts.js";

/** @import { Loss } from "./plan_model.js" */

/** With more objects than this, each kind shows only its first few. */
const LISTED = 8;
const LISTED_OF_KIND = 3;
/** The most objects of one kind that are drawn, folded or not. */
const DRAWN_OF_KIND = 100;

/** The verbs of the destructive actions that are not deletions. @type {Record<string, string>} */
const VERBS = { replace: "replaces", overwrite: "overwrites", forget: "forgets", "replace-retained": "forgets" };
const LIST = new Intl.ListFormat("en-GB");

/** Such as "This plan deletes 2 resources and replaces 1 resource". @param {Loss[]} losses */
export function lossSummary(losses) {
  const objects = losses.filter((loss) => loss.action !== "expire");
  const groups = Map.groupBy(objects, (loss) => VERBS[loss.action] ?? "deletes");
  const parts = [...groups].map(([verb, group]) => `${verb} ${plural(group.length, "resource")}`);
  if (objects.length < losses.length) parts.push("sets a TTL that destroys a stack");
  return `This plan ${LIST.format(parts)}`;
}

/** @param {Loss} loss */
const lossView = ({ action, type, label, id }) => html`
  <li>${actionBadge(action)}<code>${clean(label)}</code><span>${clean(type)}</span>${id ? html`<span class="object">${clean(id)}</span>` : nothing}</li>`;

/** @param {Loss[]} losses Of one action and type. @param {number} listed */
function kindView(losses, listed) {
  // Folding a single line would save nothing.
  if (losses.length <= listed + 1) return losses.map(lossView);
  const undrawn = losses.length - DRAWN_OF_KIND;
  return html`${losses.slice(0, listed).map(lossView)}
    <li><details>
      <summary>${number(losses.length - listed)} more of this type</summary>
      <ul>${losses.slice(listed, DRAWN_OF_KIND).map(lossView)}</ul>
      ${undrawn > 0 ? html`<p>The other ${number(undrawn)} are among the changes.</p>` : nothing}
    </details></li>`;
}

/** The red box. It names every action and type, so that many files cannot hide one password. @param {Loss[]} losses */
export function destructionView(losses) {
  if (losses.length === 0) return nothing;
  const kinds = [...Map.groupBy(losses, (loss) => `${loss.action} ${loss.type}`).values()];
  return html`
    <div class="notice red destruction">
      <strong>${lossSummary(losses)}</strong>
      <ul>${kinds.map((kind) => kindView(kind, losses.length > LISTED ? LISTED_OF_KIND : LISTED))}</ul>
    </div>`;
}

/** The label of the button that confirms the losses. @param {Loss[]} losses */
export function confirmationOf(losses) {
  const objects = losses.filter((loss) => loss.action !== "expire");
  if (objects.length === 0) return "Apply with the TTL";
  return objects.every((loss) => VERBS[loss.action] === "forgets") ? "Apply and forget" : "Apply and destroy";
}
