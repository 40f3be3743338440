// Pages say what has happened, a double tap starts one action, and the commands that they suggest work.
import assert from "node:assert/strict";
import fs from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { button, loaded, sees } from "./browser.mjs";
import { PASSWORD, file } from "./world.mjs";

/** @import { Page } from "playwright-core" */

/** Taps a button, and at once the button `next` that this brings up. @param {Page} page @param {string} name @param {string} next */
async function doubleTap(page, name, next) {
  await button(page, name).hover();
  for (const target of [name, next]) {
    const box = await button(page, target).boundingBox();
    assert.ok(box);
    await page.touchscreen.tap(box.x + box.width / 2, box.y + box.height / 2);
  }
  await sleep(1000);
}

/** The value of a fact on a page. @param {Page} page @param {string} name */
const fact = (page, name) => page.locator(".facts > div", { has: page.getByText(name, { exact: true }) }).locator("dd");

/** The commands that a page suggests. @param {Page} page */
const commands = (page) => page.locator("code.command").allInnerTexts();

/** @type {import("./world.mjs").Tests} */
export const TESTS = {
  async "a double tap on a phone starts no second action"(world, browser) {
    await world.apply("till", [file("prices", "1"), file("offers")]);
    const edit = await world.submit("till", [file("prices", "2"), file("offers")], "Raise the prices");
    const removal = await world.submit("till", [file("prices", "1")], "End the offers");
    const page = await browser.open("bob", `reviews/${edit}`);
    await browser.onPhone(page, async () => {
      await doubleTap(page, "Approve", "Apply");
      assert.equal((await world.api(`reviews/${edit}`)).status, "approved");

      await browser.open("bob", `reviews/${removal}`);
      await button(page, "Approve").tap();
      await doubleTap(page, "Apply", "Apply and destroy");
      assert.equal((await world.api(`reviews/${removal}`)).status, "approved");
      await button(page, "Apply and destroy").tap();
      await sees(page, "1 of 1 resources done");
    });
  },

  async "an open review follows what others do, and its command works"(world, browser) {
    await world.apply("wiki", [file("home", "1"), file("help", "1")]);
    const id = await world.submit("wiki", [file("home", "2"), file("help", "1")], "Reword the home page");
    const page = await browser.open("ada", `reviews/${id}`);
    await button(await browser.open("bob", `reviews/${id}`), "Approve").click();
    await button(page, "Apply").waitFor();

    await world.apply("wiki", [file("home", "1"), file("help", "2")]);
    await sees(page, "Update the source");
    await browser.inspectBoth(page, "review-needs-source");
    world.declare("wiki", [file("home", "2"), file("help", "2")]);
    await world.paste((await commands(page))[0]);
    await page.locator(".title").getByText("Applied").waitFor();
    assert.equal(fs.readFileSync(world.path("files", "wiki", "home.txt"), "utf8"), "2");
  },

  async "an operation names its stacks, and a deleted resource has its last values"(world, browser) {
    await world.apply("docs", [file("guide"), file("draft", "first words")]);
    await world.apply("docs", [file("guide"), file("draft", "last words")]);
    await world.apply("docs", [file("guide")], "Drop the draft");
    const page = await browser.open("bob", "history?stack=docs");
    await page.getByRole("link", { name: "Drop the draft" }).click();
    await sees(page, "This plan deletes");
    assert.equal(await fact(page, "Stacks").innerText(), "docs");
    await page.getByRole("link", { name: "Progress" }).click();
    await sees(page, "in stack docs");
    await browser.inspectBoth(page, "operation-stacks");

    await page.getByRole("link", { name: "draft", exact: true }).click();
    await sees(page, "Last values");
    await sees(page, "last words");
    await browser.inspectBoth(page, "history-deleted");
    await browser.open("bob", "history?resource=docs/guide");
    assert.equal(await page.getByText("Last values").count(), 0);

    // A file cannot be created in a directory that does not exist.
    const resources = [
      'new formae.Stack { label = "faq" }',
      'new fs.File { label = "guide"; stack = new formae.StackResolvable { label = "docs" }; path = "guide.txt"; content = "new" }',
      'new fs.File { label = "faq"; stack = new formae.StackResolvable { label = "faq" }; path = "missing/faq"; content = "" }',
    ];
    const { stderr } = await world.run(["apply", world.declare("docs", resources), "--yes"], { fails: true });
    assert.match(stderr, /there is no directory/);
    const [failed] = (await world.api(`commands/status?stack=faq&project_id=${world.project}`)).Commands;
    await browser.open("bob", `operations/${failed.CommandId}`);
    assert.match(await fact(page, "Stacks").innerText(), /docs\s+Success\s+faq\s+Failed/);
    await browser.inspectBoth(page, "operation-two-stacks");

    const { id } = await world.api("users", { username: "dora", password: PASSWORD, role: "user" });
    const statement = [{ effect: "Allow", action: ["stacks:ListStacks"], resource: ["srn:*:stack:faq"] }];
    await world.run(["attach-user-policies", id, "--policy-id", (await world.api("policies", { document: { statement } })).id]);
    const part = await browser.open("dora", `operations/${failed.CommandId}?show=events`);
    await sees(part, "The events are not available");
    assert.equal(await part.getByText("Reconnecting").count(), 0);
  },

  async "the commands of the drift page edit the code and end the drift"(world, browser) {
    const forma = world.declare("front-desk", [file("hours", "nine to five")]);
    const settings = world.path("project", "formwork.json");
    const plain = fs.readFileSync(settings, "utf8");
    fs.writeFileSync(settings, JSON.stringify({ ...JSON.parse(plain), environments: { prod: {} } }));
    try {
      await world.run(["apply", forma, "--environment", "prod", "--yes"]);
      fs.writeFileSync(world.path("files", "front-desk", "hours.txt"), "ten to six");
      const page = await browser.open("bob", "drift?stack=front-desk");
      await button(page, "Check now").click();
      await sees(page, "1 drifted resource");
      await browser.inspectBoth(page, "drift-commands");
      for (const line of await commands(page)) await world.paste(line);
      assert.match(fs.readFileSync(world.path("project", forma), "utf8"), /ten to six/);
      await page.reload();
      await sees(page, "No drift is known");
    } finally {
      fs.writeFileSync(settings, plain);
    }
  },

  async "the commands of the pages of an empty tenant fill them"(world, browser) {
    const { id } = await world.api("projects", { name: "vacant" });
    world.declare("main", [file("welcome")]);
    for (const [screen, text, confirms] of /** @type {const} */ ([
      ["reviews", "Apply main", false],
      ["", "1 resource", true],
    ])) {
      const page = await browser.open("bob", `${screen}?project=${id}`);
      await world.paste((await commands(page))[0], { confirms });
      await page.reload();
      await sees(page, text);
    }
  },

  async "a drifted Terraform root shows the objects that differ"(world, browser) {
    const local = (/** @type {string} */ name) =>
      `resource "local_file" "${name}" {\n  filename = "${world.path("root", `${name}.txt`)}"\n  content = "${name}"\n}\n`;
    const provider = 'terraform {\n  required_providers {\n    local = { source = "registry.terraform.io/hashicorp/local" }\n  }\n}\n';
    fs.mkdirSync(world.path("root", "infra"), { recursive: true });
    fs.writeFileSync(world.path("root", "infra", "main.tf"), provider + local("kept") + local("lost"));
    const inRoot = { in: "root/infra" };
    await world.paste("tofu init", { ...inRoot, confirms: false });
    // A running server accepts no code that is sent, but checks a root that its state already has.
    await world.kill();
    await world.run(["import", "terraform", "--as-is", "--source", ".", "--stack", "infra", "--out", ".", "--yes"], inRoot);
    await world.run(["apply", "--yes"], inRoot);
    await world.start();
    fs.rmSync(world.path("root", "lost.txt"));

    const page = await browser.open("bob", "drift?stack=infra");
    await button(page, "Check now").click();
    await sees(page, "1 drifted resource");
    await page.reload();
    await loaded(page);
    assert.deepEqual(await page.locator("article dt").allInnerTexts(), ["local_file.lost"]);
    assert.deepEqual(await commands(page), [], "a root's drift cannot be absorbed");
    await browser.inspectBoth(page, "drift-root");
  },

  async "a resource shows its neighbours, and keeps the result of a check"(world, browser) {
    await world.apply("press", [
      'local folder = new fs.Directory { label = "folder"; path = "kit" }',
      'local photo = new fs.File { label = "photo"; path = "kit/photo"; directory = folder.res.path; content = "old" }',
      "folder",
      "photo",
      'new fs.File { label = "digest"; path = "digest"; content = photo.res.sha256 }',
    ]);
    const page = await browser.open("bob", "resource?address=press/LOCAL::FS::File/photo");
    assert.deepEqual([await fact(page, "Uses").innerText(), await fact(page, "Used by").innerText()], ["folder", "digest"]);
    for (const [content, result] of [
      ["old", "The live object was as applied"],
      ["retouched", "retouched"],
    ]) {
      fs.writeFileSync(world.path("files", "press", "kit", "photo"), content);
      await button(page, "Check now").click();
      await sees(page, result);
      await page.reload();
      await sees(page, result);
    }
    await browser.inspectBoth(page, "resource-checked");
  },
};
