// The sign-in page. It appears at the URL that was asked for, so a link leads to its screen afterwards.

import { html, nothing } from "./vendor/lit-html.js";
import { post } from "./api.js";
import { currentPath } from "./location.js";
import { Action, prose, submitted } from "./parts.js";

/** @typedef {{password: boolean, providers: {name: string, url: string}[]}} Options */

/** A provider's link, which leads back to the page that was asked for. @param {string} link */
function returningHere(link) {
  const url = new URL(link, document.baseURI);
  url.searchParams.set("return_to", `/ui/${currentPath()}${location.search}`);
  return url.href;
}

/** @param {Options} options @param {string} problem @param {() => void} redraw @param {() => Promise<void>} onSignedIn */
export function signInPage({ password, providers }, problem, redraw, onSignedIn) {
  const action = new Action({ redraw });
  action.error = problem;
  /** @param {SubmitEvent} event */
  function signIn(event) {
    const credentials = submitted(event);
    action.run(async () => {
      await post("console/login", credentials);
      await onSignedIn();
    });
  }
  const form = () => html`
    <form class="flow" @submit=${signIn}>
      <label>Username<input name="username" autocomplete="username" autocapitalize="none" required></label>
      <label>Password<input name="password" type="password" autocomplete="current-password" required></label>
      <button class="primary" aria-disabled=${action.busy}>Sign in</button>
    </form>`;
  return () => html`
    <main class="sign-in">
      <div class="card flow">
        <img src="icon.svg" alt="" width="40" height="40">
        <h1 tabindex="-1">Sign in to Formwork</h1>
        ${action.failure()}
        ${providers.map((it) => html`<a class="button" href=${returningHere(it.url)}>Continue with ${it.name}</a>`)}
        ${password ? form() : nothing}
        <p class="quiet">${prose("On the server's machine, `formwork console` prints a link that signs you in.")}</p>
      </div>
    </main>`;
}
