// A guarded stack from the submission to the audit log: two approvals on a phone, a failed apply and an emergency.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { button, loaded, sees } from "./browser.mjs";
import { PASSWORD, file } from "./world.mjs";

/** @import { Page } from "playwright-core" */

const PHONE = { width: 390, height: 844 };
const EXPORTS = Array.from({ length: 10 }, (_, at) => file(`export-${at}`, "x", `customers-${at}.csv`));
const password = (/** @type {number} */ length) => `new random.Password { label = "db-password"; length = ${length} }`;

/** Makes the project a clone whose remote has a password. Returns its commit. @param {import("./world.mjs").World} world */
function commitProject(world) {
  const git = (/** @type {string} */ line) =>
    execFileSync("git", line.split(" "), { cwd: world.path("project"), env: world.environment, encoding: "utf8" });
  git("init --quiet");
  git("remote add origin https://ada:remote-password@git.example.org/acme/infra.git");
  git("-c user.name=ada -c user.email=ada@example.org commit --quiet --allow-empty --message start");
  return git("rev-parse HEAD").trim();
}

/** @param {import("playwright-core").Locator} element */
async function assertInSight(element) {
  const box = await element.boundingBox();
  assert.ok(box && box.y >= 0 && box.y + box.height <= PHONE.height, JSON.stringify(box));
}

/** The action and the caller of each entry of the audit log. @param {Page} page */
const auditLines = (page) =>
  page.locator("tbody tr").evaluateAll((rows) =>
    rows.map((row) => [...row.children].slice(0, 2).map((cell) => cell.querySelector("span")?.textContent).join(": ")),
  );

/** @type {import("./world.mjs").Tests} */
export const TESTS = {
  async "a pull request's review links to it, asks before an early apply, and outlives another merge"(world, browser) {
    await world.apply("blog", [file("about", "1"), file("feed", "1")]);
    await world.api("approval-requirements", { stack: "blog" });
    const plain = world.environment;
    const request = {
      FORMWORK_PULL_REQUEST: "https://git.example.org/acme/blog/pull/7",
      FORMWORK_PULL_REQUEST_AUTHOR: "cleo",
      FORMWORK_PULL_REQUEST_COMMIT: "1a2b",
    };
    world.environment = { ...plain, ...request };
    const id = await world
      .submit("blog", [file("about", "2"), file("feed", "1")], "Reword the page")
      .finally(() => (world.environment = plain));
    const other = await world.submit("blog", [file("about", "1"), file("feed", "2")], "Fix the feed");

    const page = await browser.open("bob", `reviews/${id}`);
    await sees(page, "By cleo via");
    const size = page.viewportSize();
    assert.ok(size);
    await page.setViewportSize(PHONE);
    try {
      await assertInSight(page.getByRole("link", { name: "git.example.org/acme/blog/pull/7" }));
      await assertInSight(page.locator("article").first());
      await assertInSight(button(page, "Approve"));
      await browser.inspect(page, "review-pull-request");
    } finally {
      await page.setViewportSize(size);
    }
    await button(page, "Approve").click();
    await button(page, "Apply").click();
    await page.getByRole("dialog", { name: "Apply before the merge?" }).waitFor();
    await button(page, "Go back").click();

    const second = await browser.open("bob", `reviews/${other}`);
    await button(second, "Approve").click();
    await button(second, "Apply").waitFor();
    await world.run(["review", "apply", other]);
    await sees(await browser.open("bob", `reviews/${id}`), "The merge applies them");
  },

  async "two people approve on a phone, and a failure and an emergency are shown and audited"(world, browser) {
    await world.apply("vault", [...EXPORTS, file("notes"), password(16)]);
    await world.api("approval-requirements", { stack: "vault", approvers: 2, allow_self: true });
    const commit = commitProject(world);
    // A file cannot be created below another, so the apply fails.
    const resources = [file("notes"), password(32), file("blocked", "x", "notes.txt/below")];
    const ttl = "policies { new formae.TTLPolicy { ttl = 72.h } }";
    const id = await world.submit("vault", resources, "Drop the exports", ttl);
    assert.equal((await world.api(`reviews/${id}`)).commit_url, `https://git.example.org/acme/infra/commit/${commit}`);

    const page = await browser.open("bob", "stacks/vault");
    await sees(page, "0 of 2 approvals");
    await browser.inspect(page, "stack-waiting");
    await page.getByRole("link", { name: "Drop the exports" }).click();
    await loaded(page);
    await sees(page, "on git.example.org");
    assert.match(await page.locator(".destruction").innerText(), /customers-\d\.csv.*7 more.*destroys stack vault.*db-password/s);
    assert.equal(await page.locator('article.red[data-action="expire"]').count(), 1);

    const size = page.viewportSize();
    assert.ok(size);
    await page.setViewportSize(PHONE);
    try {
      await assertInSight(button(page, "Approve"));
      await assertInSight(page.locator(".decision").getByText(/deletes 10 resources, replaces 1 resource and sets a TTL/));
      await browser.inspect(page, "review-phone");
      await button(page, "Approve").click();
      await sees(page, "1 of 2 approvals");
      assert.equal(await page.evaluate(() => scrollY), 0);
    } finally {
      await page.setViewportSize(size);
    }
    const second = await browser.open("ada", `reviews/${id}`);
    await button(second, "Approve").click();
    await button(second, "Apply").waitFor();
    await world.run(["review", "apply", id], { fails: true });
    await browser.open("bob", `reviews/${id}`);
    assert.equal(await page.locator(".title .status.red").innerText(), "Apply failed");
    await browser.inspect(page, "review-failed");

    const statement = [{ effect: "Allow", action: ["stacks:EmergencyApply"], resource: ["*"] }];
    const policy = await world.api("policies", { document: { statement } });
    const { token } = await world.api("users/login", { username: "bob", password: PASSWORD });
    await world.run(["attach-user-policies", (await world.api("whoami", undefined, token)).actor, "--policy-id", policy.id]);
    const hotfix = ["apply", world.declare("vault", [file("notes", "fixed"), password(32)]), "--yes"];
    await world.run(hotfix, { token, fails: true });
    await world.run([...hotfix, "--emergency", "The site is down"], { token });
    await browser.open("bob", "history?stack=vault");
    assert.match(await page.locator("tbody tr").first().innerText(), /Emergency\s+The site is down/);
    await browser.inspect(page, "history-emergency");
    await page.locator("td a.name").first().click();
    await sees(page, "Emergency: applied without approval");
    await browser.inspect(page, "operation-emergency");

    await browser.open("bob", "audit?stack=vault");
    const lines = await auditLines(page);
    for (const line of [
      "Require approval: Admin token",
      "Submit a review: ada",
      "Approve a review: bob",
      "Change without approval: bob",
      "Emergency apply: bob",
    ])
      assert.ok(lines.includes(line), `${line} is not in ${lines}`);
    await browser.inspect(page, "audit");
    await page.getByLabel("Caller").fill("ada");
    await page.getByRole("combobox", { name: "Action" }).selectOption("Approve a review");
    await button(page, "Filter").click();
    await page.waitForURL(/caller=ada&kind=approve/);
    await loaded(page);
    assert.deepEqual(await auditLines(page), ["Approve a review: ada"]);
    const limited = await browser.open("carol", "audit");
    await sees(limited, "You may not read the audit log");
    await browser.inspect(limited, "audit-forbidden");
  },
};
