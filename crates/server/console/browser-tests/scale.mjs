// With 10,000 resources and 1,000 operations, each screen appears within a second and makes fewer than ten requests.
// FORMWORK_TEST_OPERATIONS sets another number of operations. Needs an optimised binary.
import assert from "node:assert/strict";
import fs from "node:fs";
import { loaded } from "./browser.mjs";

const RESOURCES = 10_000;
const OPERATIONS = Number(process.env.FORMWORK_TEST_OPERATIONS ?? 1000);

/** @param {string} content */
const files = (content) => [
  `for (n in IntSeq(1, ${RESOURCES})) { new fs.File { label = "file-\\(n)"; path = "\\(n).txt"; content = "${content} \\(n)" } }`,
];

/** @type {import("./world.mjs").Tests} */
export const TESTS = {
  async "each screen appears within a second"(world, browser) {
    await world.apply("large", files("old"));
    const operation = (await world.api("commands/status?stack=large")).Commands[0].CommandId;
    for (let number = 1; number < OPERATIONS; number++)
      await world.apply("counter", [`new fs.File { label = "count"; path = "count"; content = "${number}" }`]);
    const review = await world.submit("large", files("new"), "Change every file");
    for (let number = 1; number <= 500; number++)
      fs.writeFileSync(world.path("files", "large", `${number}.txt`), "drifted");
    await world.api("admin/synchronize", {});
    const address = "large/LOCAL::FS::File/file-5000";
    const screens = [
      ["stacks", "10,000 resources"],
      ["stacks/large", "10,000 resources"],
      ["resources?stack=large&offset=9950", "9,951–10,000 of 10,000"],
      ["resources?search=file-9999", "file-9999"],
      [`resource?address=${address}`, "old 5000"],
      ["graph?stack=large", "10,000 resources"],
      [`graph?stack=large&around=${address}`, "Around file-5000"],
      ["reviews", "10,000 to update"],
      [`reviews/${review}`, "10,000 to update"],
      ["history", "Set up counter"],
      ["history?stack=large", "Set up large"],
      [`history/${operation}`, "to create"],
      [`operations/${operation}`, "resources done"],
      ["drift", "500 drifted resources"],
      ["agents", "No generations"],
    ];
    const page = await browser.open("bob", "");
    // Copying each response out of the browser would be measured too.
    page.removeAllListeners("requestfinished");
    const slow = [];
    for (const [url, text] of screens) {
      await page.goto(`${world.url}/ui/${url}`);
      await loaded(page);
      const { total, waited, requests } = await page.evaluate(() => {
        const calls = performance.getEntriesByType("resource").filter((it) => it.name.includes("/api/"));
        return {
          total: performance.now(),
          waited: Math.max(...calls.map((it) => it.duration)),
          requests: calls.length,
        };
      });
      assert.ok((await page.locator("main").innerText()).includes(text), `${url} lacks "${text}"`);
      console.log(
        `${total.toFixed(0).padStart(6)} ms  ${requests} requests, the longest ${waited.toFixed(0).padStart(5)} ms  ${url}`,
      );
      if (total > 1000 || requests >= 10) slow.push(url);
    }
    assert.deepEqual(slow, []);
  },
};
