// Signing in, and deciding reviews.
import assert from "node:assert/strict";
import fs from "node:fs";
import { button, loaded, pressByKeyboard, sees } from "./browser.mjs";
import { file } from "./world.mjs";

const config = (/** @type {number} */ workers) =>
  file("app-config", `[server]\nport = 8080\nworkers = ${workers}\n`, "app.toml");

/** @type {import("./world.mjs").Tests} */
export const TESTS = {
  async "a second person approves and applies a plan, by keyboard"(world, browser) {
    await world.apply("shop", [
      file("customer-export"),
      config(4),
      file("tls-bundle", "chain", "tls.pem"),
      file("robots"),
    ]);
    await world.api("approval-requirements", { stack: "shop" });
    const changed = [
      config(16),
      file("tls-bundle", "chain", "bundle.pem"),
      file("robots"),
      file("banner", "Sale ends on Friday"),
    ];
    const id = await world.submit("shop", changed, "Prepare the shop for the winter sale");

    const page = await browser.open("bob", `reviews/${id}`);
    assert.match(
      await page.locator(".destruction").innerText(),
      /deletes 1 resource and replaces 1 resource.*customer-export.*tls-bundle/s,
    );
    const actions = () => page.locator("article").evaluateAll((all) => all.map((it) => it.dataset.action));
    assert.deepEqual(await actions(), ["delete", "replace", "update", "create"]);
    await browser.inspect(page, "review");
    await pressByKeyboard(page, "1 to create");
    assert.deepEqual([await actions(), new URL(page.url()).searchParams.get("action")], [["create"], "create"]);
    assert.ok(await page.locator(".destruction").isVisible(), "a filter hides no deletion");

    await page.getByLabel("Comment").fill("The export is archived.");
    await pressByKeyboard(page, "Approve");
    await button(page, "Apply").waitFor();
    await pressByKeyboard(page, "Apply");
    await browser.inspect(page, "review-confirmation");
    await page.keyboard.press("Escape");
    assert.equal((await world.api(`reviews/${id}`)).status, "approved");
    await pressByKeyboard(page, "Apply");
    await pressByKeyboard(page, "Apply and destroy");
    await sees(page, "4 of 4 resources done");
    await page.getByRole("status").getByText("Success").waitFor();

    const files = fs.readdirSync(world.path("files", "shop")).filter((it) => !it.startsWith("."));
    assert.deepEqual(files.toSorted(), ["app.toml", "banner.txt", "bundle.pem", "robots.txt"]);
    const review = await world.api(`reviews/${id}`);
    assert.deepEqual(
      [review.status, review.submitted_by, review.decided_by, review.comment],
      ["applied", "ada", "bob", "The export is archived."],
    );
  },

  async "self-approval, a direct apply, a second apply and an outdated review are refused"(world, browser) {
    await world.apply("billing", [file("rates", "1")]);
    await world.api("approval-requirements", { stack: "billing" });
    const first = await world.submit("billing", [file("rates", "2")], "Raise the rates");
    const second = await world.submit("billing", [file("rates", "3")], "Raise the rates further");
    const third = await world.submit("billing", [file("rates", "0")], "Drop the rates");

    const own = await browser.open("ada", `reviews/${first}`);
    assert.ok(await button(own, "Approve").isDisabled());
    assert.match(await own.locator("#why-not").innerText(), /submitted|someone else|another/i);
    await button(own, "Approve").evaluate((it) => it.removeAttribute("disabled"));
    await button(own, "Approve").click();
    await own
      .getByRole("alert")
      .getByText(/submitted|someone else|another/i)
      .waitFor();

    assert.match((await world.run(["apply", "billing.pkl", "--yes"], { fails: true })).stderr, /approv/);

    let page = await browser.open("bob", `reviews/${third}`);
    await button(page, "Reject").click();
    await sees(page, "can no longer be applied");
    for (const id of [second, first]) {
      page = await browser.open("bob", `reviews/${id}`);
      await button(page, "Approve").click();
      await button(page, "Apply").waitFor();
    }
    const other = await browser.open("ada", `reviews/${second}`);
    // Neither page learns of the apply before its button is pressed.
    const reads = /\/api\/v1\/reviews\/[^/]+$/;
    for (const open of [page, other]) await open.route(reads, (read) => read.abort());
    await world.run(["review", "apply", first]);
    await button(page, "Apply").click();
    await page
      .getByRole("alert")
      .getByText(/applied/)
      .waitFor();
    await button(other, "Apply").click();
    for (const open of [page, other]) await open.unroute(reads);
    await sees(other, "This review is outdated");
    assert.equal(await button(other, "Apply").count(), 0);
    await browser.inspect(other, "review-outdated");
    assert.equal(fs.readFileSync(world.path("files", "billing", "rates.txt"), "utf8"), "2");
  },

  async "a link signs in once, and signing out ends the login"(world, browser) {
    const link = (await world.run(["console", "--no-open"])).stdout.trim();
    const page = await browser.newPage();
    await page.goto(link);
    await loaded(page);
    await sees(page, "base");
    assert.deepEqual([new URL(page.url()).hash, await page.evaluate(() => document.cookie)], ["", ""]);
    await button(page, "Sign out").click();
    await sees(page, "Sign in to Formwork");
    await browser.inspect(page, "sign-in");
    await page.goto(link);
    await page
      .getByRole("alert")
      .getByText(/link|code/)
      .waitFor();
    await page.getByLabel("Username").fill("bob");
    await page.getByLabel("Password").fill("not the password");
    await button(page, "Sign in").click();
    await page
      .getByRole("alert")
      .getByText(/password/i)
      .waitFor();
    await page.close();
  },
};
