// Every other screen: what it shows, to whom, and its accessibility.
import assert from "node:assert/strict";
import fs from "node:fs";
import { button, loaded, sees } from "./browser.mjs";
import { MARKUP } from "./mock.mjs";
import { SECRET, file, until } from "./world.mjs";

/** @param {string} title */
const site = (title) => [
  'local assets = new fs.Directory { label = "assets"; path = "assets" }',
  'local logo = new fs.File { label = "logo"; path = "assets/logo.svg"; directory = assets.res.path; content = "<svg/>" }',
  "assets",
  "logo",
  'new fs.File { label = "checksum"; path = "assets/logo.sha256"; directory = assets.res.path; content = logo.res.sha256 }',
  `new fs.File { label = "token"; path = "token"; secretContent = formae.value("${SECRET}${title}").opaque }`,
  file("index", `<h1>${title}</h1>\n<p>Open daily</p>\n`, "index.html"),
  file(MARKUP, "x", "markup.txt"),
];
const SETTINGS =
  'description = "The public web site"; outputs { url = "https://example.com" }; policies { new formae.TTLPolicy { ttl = 72.h } }';

/** @param {import("playwright-core").Page} page @param {string} name */
async function follow(page, name, within = "main") {
  await page.locator(within).getByRole("link", { name }).first().click();
  await loaded(page);
}

/** @type {import("./world.mjs").Tests} */
export const TESTS = {
  async "the screens of a stack show markup as text, no secret, and only what is permitted"(world, browser) {
    await world.apply("site", site("Hello"), "Publish the site", SETTINGS);
    await world.apply("site", site("Welcome"), "Change the greeting", SETTINGS);
    const review = await world.submit("site", site("Hi").slice(0, -1), `Remove ${MARKUP}`, SETTINGS);
    fs.writeFileSync(world.path("files", "site", "index.html"), "<h1>Welcome</h1>\n<p>Closed today</p>\n");
    fs.rmSync(world.path("files", "site", "markup.txt"));

    const reads = world.mock.counts.read;
    const page = await browser.open("bob", "drift?stack=site");
    await sees(page, "No drift is known");
    await button(page, "Check now").click();
    await sees(page, "2 drifted resources");
    assert.deepEqual(await page.locator("article :is(del, ins)").allInnerTexts(), [
      "<p>Open daily</p>",
      "<p>Closed today</p>",
    ]);
    await browser.inspect(page, "drift");

    /** The link to follow, where it is, a text of the screen, and the screen's name. */
    const tour = [
      ["Stacks", ".sidebar", "2 drifted", "stacks"],
      ["site", "table", "https://example.com", "stack"],
      ["Graph", "main", MARKUP.slice(0, 20), "graph"],
      ["logo", "main", "Around logo", "graph-around"],
      ["Open resource", "main", "assets/logo.svg"],
      ["Resources", "main", MARKUP, "resources"],
      ["token", "table", "(secret)"],
      ["Resources", "main", "6 resources"],
      ["index", "table", "Change the greeting", "resource"],
      ["Change the greeting", "table", "<h1>Welcome</h1>", "operation"],
      ["History", ".sidebar", "Publish the site", "history"],
      ["Audit log", "main", "stacks:ApplyStack"],
      ["Reviews", ".sidebar", `Remove ${MARKUP}`, "reviews"],
      ["Remove", "table", "This plan deletes 1 resource", "review-markup"],
    ];
    for (const [link, within, text, name] of tour) {
      await follow(page, link, within);
      await sees(page, text);
      if (name) await browser.inspect(page, name);
    }
    assert.equal(world.mock.counts.read, reads, "opening a page calls no provider");

    await follow(page, "Stacks", ".sidebar");
    await page.getByLabel("Status").selectOption("drifted");
    await button(page, "Filter").click();
    await sees(page, "Matching stacks");
    assert.deepEqual(await page.locator("td a.name").allInnerTexts(), ["site"]);

    await follow(page, "History", ".sidebar");
    await page.getByLabel("Resource").fill("site/logo");
    await page.keyboard.press("Enter");
    await page.waitForURL(/resource=site%2Flogo/);
    await page.reload();
    await loaded(page);
    assert.deepEqual(await page.locator("td a.name").allInnerTexts(), ["Publish the site"]);

    const limited = await browser.open("carol", "");
    assert.deepEqual(await limited.locator("td a.name").allInnerTexts(), ["site"]);
    for (const [link, text] of [
      ["Resources", "6 resources"],
      ["History", "Publish the site"],
      ["Reviews", "Remove"],
      ["AI agents", "No generations"],
    ]) {
      await follow(limited, link, ".sidebar");
      await sees(limited, text);
      assert.doesNotMatch(await limited.locator("main").innerText(), /base|shop|billing|queues|vault/);
    }
    await browser.open("carol", "stacks/base");
    await sees(limited, "Not found");
    await browser.inspect(limited, "not-found");
    await limited.setViewportSize({ width: 390, height: 800 });
    await browser.open("carol", `reviews/${review}`);
    assert.ok(await button(limited, "Approve").isDisabled());
    await browser.inspect(limited, "review-narrow");
  },

  async "a tool call of an AI agent is approved, and another rejected"(world, browser) {
    const create = async (/** @type {string} */ route, /** @type {object} */ body) =>
      (await world.api(route, { project_id: world.project, ...body })).id;
    const secret_id = await create("secrets", { name: "key", value: SECRET });
    const provider = await create("ai-providers", {
      name: "Scripted",
      provider: "custom",
      base_url: `${world.mock.url}/v1`,
      default_model: "scripted",
      secret_id,
    });
    const guardrail = await create("guardrails", {
      name: "refunds",
      class: { if: [{ "<": [{ var: "args.amount" }, 100] }, "A", "C"] },
    });
    const parameters = { type: "object", properties: { order: { type: "string" }, amount: { type: "number" } } };
    const tool_id = await create("tools", {
      name: "refund",
      type: "http",
      parameters,
      execute: { url: `${world.mock.url}/refund`, method: "POST" },
    });
    const agent = await create("agents", {
      name: "Support",
      ai_provider_id: provider,
      tool_bindings: [{ tool_id }],
      guardrail_ids: [guardrail],
    });
    for (const amount of [40, 250, 900]) {
      await world.api(`agents/${agent}/generate?wait=true`, {
        messages: [{ role: "user", content: `Refund ${amount} euros for my lost parcel` }],
      });
    }

    const page = await browser.open("bob", "agents");
    await sees(page, "2 tool calls to decide");
    assert.match(await page.locator("td a.name").first().innerText(), /900/, "the newest is first");
    await browser.inspect(page, "agents");
    const large = page.locator("article", { hasText: "amount = 900" });
    await large.getByLabel("Reason").fill("Too much");
    await large.getByRole("button", { name: "Reject" }).click();
    await sees(page, "1 tool call to decide");
    await page.locator("article", { hasText: "amount = 250" }).getByRole("button", { name: "Approve" }).click();
    await sees(page, "0 tool calls to decide");
    await until("the approved call", () => world.mock.counts["/refund"] === 2);
    const decided = (await world.api("approvals")).data.map(
      (/** @type {any} */ it) => `${it.proposed_action.arguments.amount} ${it.status}`,
    );
    assert.deepEqual(decided.toSorted(), ["250 approved", "900 rejected"]);

    await follow(page, "Refund 40 euros");
    for (const text of [MARKUP, "refunded = true", "824 in, 76 out", "2 steps"]) await sees(page, text);
    await browser.inspect(page, "generation");

    const [approved] = (await world.api("approvals?status=approved")).data;
    await browser.open("bob", `generations/${approved.generation_id}`);
    assert.equal(await page.locator(".call .status").innerText(), "Approved");
    assert.doesNotMatch(await page.locator("main").innerText(), /pending.approval/i);
    await browser.inspectBoth(page, "generation-approved");

    await browser.open("bob", `agents?agent=${agent}&status=failed`);
    await world.paste(await page.locator("code.command").innerText(), { confirms: false });
  },

  async "the tenant is part of the URL, and an ended login leads to the sign-in page"(world, browser) {
    const other = await world.api("projects", { name: "other" });
    const page = await browser.open("bob", "");
    await page.getByLabel("Tenant").selectOption({ label: "other" });
    await sees(page, "No stacks");
    assert.equal(new URL(page.url()).searchParams.get("project"), other.id);
    await page.goBack();
    await sees(page, "base");

    browser.pages.delete("bob");
    await page.context().clearCookies();
    await page.getByRole("link", { name: "History" }).click();
    await sees(page, "Your login has ended");
  },
};
