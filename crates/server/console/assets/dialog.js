// The question before a step that cannot be undone.

import { html, render } from "./vendor/lit-html.js";

/** Whether the user agrees. The safe button has the focus. @param {string} title @param {unknown} body @param {string} verb @returns {Promise<boolean>} */
export function confirmed(title, body, verb) {
  const dialog = document.createElement("dialog");
  dialog.setAttribute("aria-label", title);
  const form = html`
    <form method="dialog">
      <h2>${title}</h2>
      ${body}
      <div class="buttons"><button autofocus>Go back</button><button class="danger" value="yes">${verb}</button></div>
    </form>`;
  render(form, dialog);
  document.body.append(dialog);
  dialog.showModal();
  const close = () => dialog.close();
  addEventListener("popstate", close);
  return new Promise((resolve) => {
    dialog.addEventListener("close", () => {
      removeEventListener("popstate", close);
      dialog.remove();
      resolve(dialog.returnValue === "yes");
    });
  });
}
