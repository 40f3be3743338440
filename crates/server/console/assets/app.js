// Signs in, and shows the screen that the URL names.

import { html, nothing, render } from "./vendor/lit-html.js";
import { agentsScreen, generationScreen } from "./agents.js";
import { ApiError, get, ifVisible, messageOf, post, session } from "./api.js";
import { auditScreen } from "./audit.js";
import { driftScreen } from "./drift.js";
import { historyScreen } from "./history.js";
import { allParams, currentPath, followLink, href, param } from "./location.js";
import { operationScreen, progressScreen } from "./operation.js";
import { heading, prose } from "./parts.js";
import { resourceScreen, resourcesScreen } from "./resources.js";
import { reviewScreen, reviewsScreen } from "./reviews.js";
import { shell, useTheme } from "./shell.js";
import { signInPage } from "./sign_in.js";
import { stackScreen, stacksScreen } from "./stacks.js";
import { pauseAfterTap, pauseTaps } from "./taps.js";

/** @import { Screen, Visit } from "./types.js" */

/** Each screen's path, its section of the navigation, and its loader. @type {[RegExp, string, (visit: Visit) => Promise<Screen>][]} */
const ROUTES = [
  [/^(?:stacks|index\.html)?$/, "", stacksScreen],
  [/^stacks\/([^/]+)$/, "", stackScreen],
  [/^resources$/, "resources", resourcesScreen],
  [/^resource$/, "resources", resourceScreen],
  [/^graph$/, "graph", async (visit) => (await import("./graph.js")).graphScreen(visit)],
  [/^reviews$/, "reviews", reviewsScreen],
  [/^reviews\/([^/]+)$/, "reviews", reviewScreen],
  [/^history$/, "history", historyScreen],
  [/^history\/([^/]+)$/, "history", operationScreen],
  [/^operations\/([^/]+)$/, "history", progressScreen],
  [/^audit$/, "history", auditScreen],
  [/^drift$/, "drift", driftScreen],
  [/^agents$/, "agents", agentsScreen],
  [/^generations\/([^/]+)$/, "agents", generationScreen],
];

const root = /** @type {HTMLElement} */ (document.getElementById("app"));
/** @type {{path?: string, project?: string, section?: string, screen?: Screen, isLoading: boolean}} */
let shown = { isLoading: true };
/** Takes the place of the shell while nobody is signed in. @type {(() => unknown) | undefined} */
let gate;
let leaving = new AbortController();
let isDrawDue = false;

/** @param {unknown} error @param {() => void} retry @returns {Screen} */
function errorScreen(error, retry) {
  const status = error instanceof ApiError ? error.status : 0;
  const title = { 403: "Not permitted", 404: "Not found" }[status] ?? "This page could not be loaded";
  const view = () =>
    html`${heading(title)}<div class="notice red" role="alert">${prose(messageOf(error))}</div><p><button @click=${retry}>Try again</button></p>`;
  return { title, view };
}

function draw() {
  isDrawDue = false;
  if (gate) return void render(gate(), root);
  const frame = (/** @type {unknown} */ content) => render(shell({ ...shown, signOut }, content), root);
  try {
    frame(shown.screen?.view() ?? nothing);
  } catch (error) {
    // Never leave the content of one page beside the buttons of another.
    frame(errorScreen(error, load).view());
    reportError(error);
  }
}

function redraw() {
  if (!isDrawDue) requestAnimationFrame(draw);
  isDrawDue = true;
}

async function load() {
  leaving.abort();
  const { signal } = (leaving = new AbortController());
  const path = currentPath();
  const [pattern, section, open] = ROUTES.find(([it]) => it.test(path)) ?? [];
  const projects = session.projects;
  session.project =
    param("project") ||
    session.project ||
    session.identity?.project_id ||
    (projects.find((it) => it.name === "default") ?? projects[0])?.id;
  const isNew = path !== shown.path;
  // A new screen starts from nothing, so that no typed text is carried over to it.
  shown = { ...shown, section, isLoading: true, screen: isNew ? undefined : shown.screen };
  draw();
  let screen;
  try {
    if (!open) throw new ApiError(404, "The console has no such page.");
    screen = await open({ id: decodeURIComponent(pattern?.exec(path)?.[1] ?? ""), signal, redraw });
  } catch (error) {
    screen = errorScreen(error, load);
  }
  if (signal.aborted) return;
  // So that going back to this page, or a copy of its URL, leads to the same tenant.
  if (projects.length > 1) history.replaceState(null, "", href(path, { ...allParams(), project: session.project }));
  shown = { path, project: session.project, section, screen, isLoading: false };
  document.title = `${screen.title} · Formwork`;
  draw();
  pauseTaps();
  if (isNew) toTop();
}

function toTop() {
  scrollTo(0, 0);
  document.querySelector("h1")?.focus({ preventScroll: true });
}

async function onNavigation() {
  if (location.hash.startsWith("#code=")) return start();
  if (gate) return;
  const wasPaging = Boolean(document.activeElement?.closest(".pager"));
  const isSame = currentPath() === shown.path && (param("project") || shown.project) === shown.project;
  if (isSame && shown.screen?.filtersLocally && !shown.isLoading) draw();
  else await load();
  if (wasPaging || document.activeElement === document.body) toTop();
}

/** @param {string} problem */
async function askToSignIn(problem) {
  leaving.abort();
  Object.assign(session, { identity: undefined, project: undefined, projects: [] });
  shown = { isLoading: true };
  try {
    gate = signInPage(await get("console/options"), problem, redraw, enter);
  } catch (error) {
    return showFailure(error);
  }
  document.title = "Sign in · Formwork";
  draw();
  document.querySelector("input")?.focus();
}

/** @param {unknown} error */
function showFailure(error) {
  gate = () => html`<main class="sign-in"><div class="card flow">${errorScreen(error, start).view()}</div></main>`;
  draw();
}

async function enter() {
  const [identity, projects] = await Promise.all([get("whoami"), ifVisible(get("projects", { limit: 100 }))]);
  Object.assign(session, { identity, projects: projects?.data ?? [] });
  gate = undefined;
  await load();
}

async function signOut() {
  try {
    await post("console/logout");
  } catch (error) {
    if (session.identity) showFailure(new Error(`You are still signed in. ${messageOf(error)}`));
    return;
  }
  await askToSignIn("");
}

async function start() {
  const code = new URLSearchParams(location.hash.slice(1)).get("code");
  let problem = "";
  if (code) {
    history.replaceState(null, "", location.pathname + location.search);
    await post("console/login", { code }).catch((error) => (problem = messageOf(error)));
  }
  try {
    await enter();
  } catch (error) {
    if (error instanceof ApiError && error.status === 401) await askToSignIn(problem);
    else showFailure(error);
  }
}

session.onEnd = () => askToSignIn("Your login has ended. Sign in again.");
addEventListener("popstate", onNavigation);
addEventListener("click", followLink);
addEventListener("click", pauseAfterTap, { capture: true });
useTheme();
await start();
