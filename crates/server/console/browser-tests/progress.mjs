// Following and cancelling operations.
import assert from "node:assert/strict";
import { button, sees } from "./browser.mjs";
import { MARKUP } from "./mock.mjs";
import { until } from "./world.mjs";

/**
 * Starts to deploy queues and then memories, one after another. Returns the operation's id.
 * @param {import("./world.mjs").World} world @param {string} name @param {string[]} queues @param {string[]} [memories]
 */
async function deploy(world, name, queues, memories = []) {
  const all = [...queues, ...memories];
  const resource = (/** @type {string} */ it, /** @type {number} */ at) => [
    it,
    { type: at < queues.length ? "queue" : "memory", properties: { name: it }, depends_on: at ? [all[at - 1]] : [] },
  ];
  await world.api("formations?wait=false", {
    name,
    project_id: world.project,
    template: { resources: Object.fromEntries(all.map(resource)) },
  });
  return (await world.api(`commands/status?stack=${name}`)).Commands[0].CommandId;
}

/** @type {import("./world.mjs").Tests} */
export const TESTS = {
  async "progress continues after the server is killed, with each event once"(world, browser) {
    // The queue holds the operation until the page is open. The kill hits a memory, whose create can be resumed.
    world.mock.holds = "invoices";
    const id = await deploy(
      world,
      "queues",
      ["orders", "invoices"],
      Array.from({ length: 150 }, (_, at) => `notes${at}`),
    );
    /** @returns {Promise<{sequence: number, logical_id?: string, timestamp: string}[]>} */
    const events = async (after = 0) => {
      const { data, next_after } = await world.api(`operations/${id}/events?after=${after}&limit=100`);
      return data.length < 100 ? data : [...data, ...(await events(next_after))];
    };
    await until("the second create", () => world.mock.held.length);
    const page = await browser.open("bob", `operations/${id}`);
    await sees(page, "1 of 152 resources done");
    await browser.inspect(page, "progress");
    await page.getByRole("link", { name: "Events" }).click();
    await sees(page, "invoices");
    await browser.inspect(page, "events");

    world.mock.release();
    await until("a memory", async () => (await events()).some((it) => it.logical_id === "notes1"));
    await world.kill();
    const killed = Date.now();
    await sees(page, "Reconnecting to the server");
    await world.start();
    await sees(page, "152 of 152 resources done");
    await page.getByRole("status").getByText("Success").waitFor();

    const stored = await events();
    assert.ok(
      stored.some((it) => it.logical_id && Date.parse(it.timestamp) > killed),
      "the kill was during the apply",
    );
    const numbers = page.getByRole("table", { name: "Events" }).locator("td:first-child");
    await numbers.getByText(String(stored.at(-1)?.sequence), { exact: true }).waitFor();
    const shown = await numbers.allInnerTexts();
    await page.getByRole("link", { name: "Next" }).click();
    shown.push(...(await numbers.allInnerTexts()));
    assert.deepEqual(
      shown.toReversed().map(Number),
      stored.map((it) => it.sequence),
    );
  },

  async "an operation is cancelled, and a provider's error is text"(world, browser) {
    world.mock.holds = "slow";
    const page = await browser.open("bob", `operations/${await deploy(world, "workers", ["slow", "never"])}`);
    await button(page, "Cancel").click();
    await button(page, "Cancel the operation").click();
    await sees(page, "Canceling");
    world.mock.release();
    await page.getByRole("status").getByText("Canceled").waitFor();
    assert.ok(!world.mock.queues.has("never"));

    await browser.open("bob", `operations/${await deploy(world, "mail", ["inbox", "broken", "outbox"])}`);
    await page.getByRole("status").getByText("Failed").waitFor();
    await page.getByRole("table").getByText(MARKUP).first().waitFor();
    await sees(page, "Undone (1)");
    await sees(page, "0 of 3 resources done");
    await browser.inspect(page, "progress-failed");
  },
};
