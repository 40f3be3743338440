// The commands that pages suggest. Each names all that it needs, so that it works when it is pasted in the project.

import { html } from "./vendor/lit-html.js";
import { getInProject, ifVisible, session } from "./api.js";
import { clean, shellWord } from "./format.js";

/** @import { Outputs } from "./types.js" */

/** A command of the shown tenant. Words that are `undefined` are left out. @param {(string | undefined)[]} words @param {string} [environment] */
export function command(words, environment) {
  // Before the command's name, no variable of a forma can take the flag.
  const before = environment ? ["--environment", environment] : [];
  const tenant = session.projects.length > 1 ? ["--project-id", session.project] : [];
  const all = ["formwork", ...before, ...words, ...tenant].filter((word) => word !== undefined);
  return html`<code class="command">${all.map((word, at) => html`${at ? " " : ""}<span>${clean(shellWord(word))}</span>`)}</code>`;
}

/** The outputs of the stacks, which also name their files and environments. @returns {Promise<Map<string, Outputs>>} */
export async function loadSources() {
  /** @type {Outputs[]} */
  const all = (await ifVisible(getInProject("outputs"))) ?? [];
  return new Map(all.map((it) => [it.stack, it]));
}
