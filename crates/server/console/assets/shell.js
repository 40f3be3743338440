// What surrounds every screen: the navigation, the tenant, the theme and the user.

import { html, nothing } from "./vendor/lit-html.js";
import { session } from "./api.js";
import { clean } from "./format.js";
import { href, navigate } from "./location.js";

/** Each section's path, name and icon. */
const SECTIONS = [
  ["", "Stacks", "M12 3 3 8l9 5 9-5zM3 12.5l9 5 9-5M3 17l9 5 9-5"],
  ["resources", "Resources", "M4 4h6v6H4zM14 4h6v6h-6zM4 14h6v6H4zM14 14h6v6h-6z"],
  ["graph", "Graph", "M3 9h6v6H3zM16 3h5v5h-5zM16 16h5v5h-5zM9 11l7-5M9 13l7 5"],
  ["reviews", "Reviews", "M5 3h14v18H5zM8.5 12l2.5 3 4.5-6"],
  ["history", "History", "M12 3a9 9 0 1 0 0 18 9 9 0 0 0 0-18zM12 7v5l3 3"],
  ["drift", "Drift", "M3 17h18M3 17c8 0 9-10 17-10M16 4l4 3-3 4"],
  ["agents", "AI agents", "M4 5h16v11h-9l-4 4v-4H4zM9 10v1M15 10v1"],
];
const THEMES = [
  ["", "System"],
  ["light", "Light"],
  ["dark", "Dark"],
];

/** Sets the theme, or restores the one that was chosen last. @param {string} [theme] */
export function useTheme(theme) {
  try {
    if (theme !== undefined) localStorage.setItem("formwork-theme", theme);
    theme ??= localStorage.getItem("formwork-theme") ?? "";
  } catch {
    // Storage is blocked, so the choice lasts until the page is loaded again.
  }
  document.documentElement.dataset.theme = theme ?? "";
}

/** @param {string} label @param {string[][]} options @param {string | undefined} chosen @param {(value: string) => void} choose */
const setting = (label, options, chosen, choose) => html`
  <label>${label}
    <select @change=${(/** @type {Event} */ event) => choose(/** @type {HTMLSelectElement} */ (event.target).value)}>
      ${options.map(([value, text]) => html`<option value=${value} .selected=${value === chosen}>${clean(text)}</option>`)}
    </select>
  </label>`;

/** Opens or closes the menu, which holds everything but the brand on a narrow screen. @param {boolean} [isOpen] */
function toggleMenu(isOpen) {
  const button = document.querySelector(".sidebar .menu");
  button?.setAttribute("aria-expanded", String(isOpen ?? button.getAttribute("aria-expanded") === "false"));
}

/** @param {{section?: string, isLoading: boolean, signOut: () => void}} state @param {unknown} content */
export function shell({ section, isLoading, signOut }, content) {
  const { identity, projects, project } = session;
  const link = (/** @type {string[]} */ [path, name, icon]) => html`
    <a href=${href(path)} @click=${() => toggleMenu(false)} aria-current=${path === section ? "page" : nothing}><svg viewBox="0 0 24 24" aria-hidden="true"><path d=${icon}></path></svg>${name}</a>`;
  return html`
    <div class="shell">
      <header class="sidebar">
        <button class="skip" @click=${() => document.querySelector("h1")?.focus()}>Skip to the content</button>
        <a class="brand" href=${href("")}><img src="icon.svg" alt="" width="26" height="26">Formwork</a>
        <button class="menu" aria-expanded="false" @click=${() => toggleMenu()}><svg viewBox="0 0 24 24" aria-hidden="true"><path d="M4 6h16M4 12h16M4 18h16"></path></svg>Menu</button>
        ${
          projects.length > 1
            ? setting(
                "Tenant",
                projects.map((it) => [it.id, it.name]),
                project,
                (id) => navigate(href(section ?? "", { project: id })),
              )
            : nothing
        }
        <nav aria-label="Sections">${SECTIONS.map(link)}</nav>
        <div class="account">
          ${setting("Theme", THEMES, document.documentElement.dataset.theme, useTheme)}
          <div class="user"><span class="name">${clean(identity?.user?.username ?? identity?.role ?? "")}</span><button @click=${signOut}>Sign out</button></div>
        </div>
      </header>
      <main class="flow" aria-busy=${isLoading}>${content}</main>
    </div>`;
}
