// Chromium, with one page for each user. It records every response and every error of a page.
import assert from "node:assert/strict";
import fs from "node:fs";
import { createRequire } from "node:module";
import path from "node:path";
import { PASSWORD, SECRET } from "./world.mjs";

/** @import { Page } from "playwright-core" */

/** Waits until the screen has its data. @param {Page} page */
export const loaded = (page) => page.locator('main[aria-busy="false"] h1').waitFor();

/** @param {Page} page @param {string} name */
export const button = (page, name) => page.getByRole("button", { name, exact: true });

/** Waits for a text in the main part of the page. @param {Page} page @param {string | RegExp} text */
export const sees = (page, text) => page.locator("main").getByText(text).filter({ visible: true }).first().waitFor();

/** Presses Tab until a control has the focus, and then Enter. @param {Page} page @param {string} name */
export async function pressByKeyboard(page, name) {
  for (let presses = 0; (await page.evaluate(() => document.activeElement?.textContent?.trim())) !== name; presses++) {
    assert.ok(presses < 60, `Tab does not reach "${name}"`);
    await page.keyboard.press("Tab");
  }
  await page.keyboard.press("Enter");
}

export class Browser {
  /** @type {Map<string, Page>} */
  pages = new Map();
  /** @type {Page | undefined} */
  last;
  /** @type {string[]} */
  problems = [];
  /** @type {Promise<void>[]} */
  reads = [];
  /** @type {import("playwright-core").Browser | undefined} */
  chromium;

  /** @param {import("./world.mjs").World} world @param {string} packages @param {string} [screenshots] */
  constructor(world, packages, screenshots) {
    this.world = world;
    this.screenshots = screenshots;
    this.require = createRequire(path.resolve(packages, "index.js"));
  }

  /** @param {string} executablePath */
  async launch(executablePath) {
    // No name resolves, so no request leaves loopback.
    const args = ["--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"];
    this.chromium = await this.require("playwright-core").chromium.launch({ executablePath, args });
  }

  /** A page without cookies. */
  async newPage() {
    assert.ok(this.chromium);
    const page = await this.chromium.newPage({ viewport: { width: 1280, height: 800 }, locale: "en-GB", hasTouch: true });
    page.setDefaultTimeout(60_000);
    page.on("pageerror", (error) => this.problems.push(`${page.url()}: ${error.stack}`));
    page.on("console", (it) => it.text().includes("Content Security Policy") && this.problems.push(it.text()));
    page.on("request", (it) => it.url().startsWith(this.world.url) || this.problems.push(`a request to ${it.url()}`));
    page.on("requestfinished", (request) => {
      if (!request.url().includes("/api/")) return;
      const check = (/** @type {string | undefined} */ text) =>
        void (text?.includes(SECRET) && this.problems.push(`${request.url()} has the secret`));
      // The body is gone if the page has been left.
      this.reads.push(
        request
          .response()
          .then((it) => it?.text())
          .then(check, () => {}),
      );
    });
    return (this.last = page);
  }

  /** Opens a URL of the console as a user, who signs in there the first time. @param {string} user @param {string} url */
  async open(user, url) {
    let page = this.pages.get(user);
    if (page) {
      await Promise.all(this.reads.splice(0));
      await page.goto(`${this.world.url}/ui/${url}`);
    } else {
      page = await this.newPage();
      await page.goto(`${this.world.url}/ui/${url}`);
      await page.getByLabel("Username").fill(user);
      await page.getByLabel("Password").fill(PASSWORD);
      await page.keyboard.press("Enter");
      this.pages.set(user, page);
    }
    await loaded(page);
    return (this.last = page);
  }

  /** Checks a screen's accessibility in both themes, and saves it if screenshots were asked for. @param {Page} page @param {string} name */
  async inspect(page, name) {
    if (!(await page.evaluate("'axe' in window")))
      await page.evaluate(fs.readFileSync(this.require.resolve("axe-core/axe.min.js"), "utf8"));
    for (const colorScheme of /** @type {const} */ (["dark", "light"])) {
      await page.emulateMedia({ colorScheme });
      if (this.screenshots)
        await page.screenshot({ path: path.join(this.screenshots, `${name}-${colorScheme}.png`), fullPage: true });
      const options = {
        resultTypes: ["violations"],
        ...(colorScheme === "dark" && { runOnly: ["color-contrast", "link-in-text-block"] }),
      };
      /** @type {import("axe-core").Result[]} */
      const violations = await page.evaluate(`axe.run(${JSON.stringify(options)}).then((it) => it.violations)`);
      for (const it of violations)
        this.problems.push(`${name}, ${colorScheme}: ${it.id}: ${it.nodes[0].html}\n${it.nodes[0].failureSummary}`);
    }
    if (await page.locator("main img").count())
      assert.equal(name, "sign-in", "markup from the server became an element");
    assert.ok(!(await page.content()).includes(SECRET), `${name} shows the secret`);
    assert.doesNotMatch(await page.locator("main").innerText(), /undefined|\[object |NaN/, name);
    assert.ok(
      await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth),
      `${name} is wider than the window`,
    );
  }

  /** Does something at the size of a phone. @param {Page} page @param {() => Promise<void>} work */
  async onPhone(page, work) {
    const size = page.viewportSize();
    assert.ok(size);
    await page.setViewportSize({ width: 390, height: 844 });
    await work().finally(() => page.setViewportSize(size));
  }

  /** Inspects a screen at the widths of a desktop and of a phone. @param {Page} page @param {string} name */
  async inspectBoth(page, name) {
    await this.inspect(page, name);
    await this.onPhone(page, () => this.inspect(page, `${name}-phone`));
  }

  async checkResponses() {
    await Promise.all(this.reads.splice(0));
    assert.deepEqual(this.problems.splice(0), []);
  }

  /** What the page that was used last shows. */
  async describe() {
    const text = await this.last
      ?.locator("body")
      .innerText()
      .catch(() => "");
    return `\n${this.problems.splice(0).join("\n")}\n${this.last?.url()}\n${text?.slice(0, 1500)}`;
  }

  async close() {
    await this.chromium?.close();
  }
}
