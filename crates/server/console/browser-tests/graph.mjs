// The graph, the filters of resources, and both on a phone.
import assert from "node:assert/strict";
import fs from "node:fs";
import { button, loaded, sees } from "./browser.mjs";
import { file } from "./world.mjs";

/** @import { Page } from "playwright-core" */

/** More files than a page of the list has, or than the graph draws at first. */
const FILES = [
  'local data = new fs.Directory { label = "data"; path = "data" }',
  "data",
  'for (n in IntSeq(1, 60)) { new fs.File { label = "part-\\(n)"; path = "data/\\(n)"; directory = data.res.path; content = "x" } }',
];

/** The numbers of boxes and of those outside the frame, and the place of the first. @param {Page} page */
const measure = (page) =>
  page.locator(".graph").evaluate((graph) => {
    const frame = graph.getBoundingClientRect();
    const boxes = [...graph.querySelectorAll(".node")].map((node) => node.getBoundingClientRect());
    const outside = boxes.filter(
      (box) => box.left < frame.left || box.right > frame.right || box.top < frame.top || box.bottom > frame.bottom,
    );
    const places = new Set(boxes.map((box) => `${box.x} ${box.y}`));
    return { boxes: places.size, outside: outside.length, x: boxes[0].x, width: boxes[0].width };
  });

/** @param {Page} page @param {number} count */
async function assertFits(page, count) {
  const { boxes, outside } = await measure(page);
  assert.deepEqual({ boxes, outside }, { boxes: count, outside: 0 });
  assert.ok(await page.evaluate(() => document.documentElement.scrollHeight < 2 * innerHeight));
}

/** @param {Page} page */
async function zoomAndPan(page) {
  const frame = await page.locator(".graph").boundingBox();
  assert.ok(frame);
  const x = frame.x + frame.width / 2;
  const y = frame.y + frame.height / 2;
  const devtools = await page.context().newCDPSession(page);
  const fingers = (/** @type {number} */ span) => [-span, span].map((offset, id) => ({ x: x + offset, y, id }));
  const pinch = async () => {
    await devtools.send("Input.dispatchTouchEvent", { type: "touchStart", touchPoints: fingers(30) });
    await devtools.send("Input.dispatchTouchEvent", { type: "touchMove", touchPoints: fingers(70) });
    await devtools.send("Input.dispatchTouchEvent", { type: "touchEnd", touchPoints: [] });
  };
  const wheel = async () => {
    await page.mouse.move(x, y);
    await page.mouse.wheel(0, -200);
  };
  const fitted = await measure(page);
  for (const zoom of [() => button(page, "Zoom in").click(), () => page.locator(".graph").press("+"), wheel, pinch]) {
    await zoom();
    await page.waitForFunction(
      (width) => (document.querySelector(".node")?.getBoundingClientRect().width ?? 0) > width * 1.2,
      fitted.width,
    );
    await button(page, "Fit").click();
    assert.deepEqual(await measure(page), fitted);
  }
  const url = page.url();
  await page.locator("a.node").first().hover();
  await page.mouse.down();
  await page.mouse.move(x + 100, y, { steps: 3 });
  await page.mouse.up();
  assert.ok((await measure(page)).x > fitted.x + 50, "a drag pans");
  assert.equal(page.url(), url, "a drag follows no link");
}

/** @type {import("./world.mjs").Tests} */
export const TESTS = {
  async "the graph and the list of resources mark drift and failures, on a phone too"(world, browser) {
    await world.apply("parts", FILES);
    // A file cannot be created below another.
    const blocked = file("blocked", "x", "data/1/below");
    await world.run(["apply", world.declare("parts", [...FILES, blocked]), "--yes"], { fails: true });
    fs.writeFileSync(world.path("files", "parts", "data", "9"), "edited");
    fs.rmSync(world.path("files", "parts", "data", "8"));
    await world.api("admin/synchronize", { query: "stack:parts" });

    const page = await browser.open("bob", "graph?stack=parts");
    await assertFits(page, 2);
    await browser.inspect(page, "graph-collapsed");
    await button(page, "Expand 61 resources (LOCAL::FS::File): 1 failed, 2 drifted").click();
    await assertFits(page, 62);
    for (const name of [/^part-9 .*: Drifted$/, /^part-8 .*: Drifted: gone$/, /^blocked .*: Failed$/])
      await page.getByRole("link", { name }).waitFor();
    await zoomAndPan(page);
    await page.reload();
    await loaded(page);
    await assertFits(page, 62);
    await button(page, "Collapse all").click();
    await page.getByLabel("Search").fill("PART-42");
    await sees(page, "1 match");
    assert.equal((await measure(page)).boxes, 3, "a match leaves its group");
    await page.getByRole("link", { name: "part-42" }).click();
    await sees(page, "Around part-42");

    const size = page.viewportSize();
    assert.ok(size);
    await page.setViewportSize({ width: 390, height: 844 });
    try {
      assert.ok(((await page.locator(".sidebar").boundingBox())?.height ?? Infinity) < 60);
      await button(page, "Menu").click();
      await page.locator(".sidebar").getByRole("link", { name: "Resources" }).click();
      await page.getByRole("combobox", { name: "Stack" }).selectOption("parts");
      await page.getByRole("combobox", { name: "Drift" }).selectOption("Drifted");
      await button(page, "Filter").click();
      await sees(page, /^2 resources$/);
      assert.deepEqual(await page.locator('td[data-label="Drift"]').allInnerTexts(), ["Drifted: gone", "Drifted"]);
      assert.ok(await page.locator("main .scroll").evaluate((card) => card.scrollWidth <= card.clientWidth));
      await browser.inspect(page, "resources-narrow");
    } finally {
      await page.setViewportSize(size);
    }
    await page.getByRole("link", { name: "part-8" }).click();
    await sees(page, /^Gone$/);
    await browser.open("bob", "resources?stack=parts&type=LOCAL::FS::Directory");
    assert.deepEqual(await page.locator("td a.name").allInnerTexts(), ["data"]);
  },

  async "a graph of 1,000 resources fits, whatever its shape"(world, browser) {
    // To apply so many would take minutes, so only this response is made up.
    const nodes = Array.from({ length: 1000 }, (_, at) => ({ id: `r${at}`, logical_id: `r${at}`, resource_type: "T" }));
    const others = nodes.slice(1);
    const chain = others.map((node, at) => ({ from: node.id, to: `r${at}` }));
    const star = others.map((node) => ({ from: node.id, to: "r0" }));
    const page = browser.pages.get("bob") ?? (await browser.open("bob", ""));
    for (const edges of [chain, star, []]) {
      await page.route(`${world.url}/api/v1/stacks/base/graph*`, (route) => route.fulfill({ json: { nodes, edges } }), {
        times: 1,
      });
      await browser.open("bob", "graph?stack=base&groups=expanded");
      await assertFits(page, 1000);
      assert.ok((await measure(page)).width > 20, "the boxes fill the frame");
      assert.equal(await page.locator(".edges:not(.traced) path").count(), edges.length);
    }
  },
};
