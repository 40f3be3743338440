// The console shows the same changes as the CLI.
import assert from "node:assert/strict";
import fs from "node:fs";
import { loaded } from "./browser.mjs";
import { file } from "./world.mjs";

/** @import { Page } from "playwright-core" */

const SNAPSHOTS = new URL("../../../cli/src/ui/snapshots/", import.meta.url);
/** @type {Record<string, string>} */
const SYMBOLS = { create: "+", expire: "+", adopt: "«", overwrite: "«", update: "~", replace: "±", move: ">" };
/** The words that only one of the two uses for its layout. */
const LAYOUT = new Set([
  "of",
  "id",
  "stack",
  "site",
  "warning",
  "unchanged",
  "key",
  "keys",
  "item",
  "items",
  "line",
  "lines",
  "not",
  "set",
]);

const at = (/** @type {number} */ line) => ({ file: "main.pkl", line });
const column = (/** @type {string} */ name) => ({ name, type: "text" });
/** @param {string} logical_id @param {string} resource_type @param {string} action @param {object} [more] */
const change = (logical_id, resource_type, action, more) => ({
  logical_id,
  resource_type,
  action,
  shown_action: action,
  destroys: !["create", "update", "no-op"].includes(action),
  ...more,
});
const because = (/** @type {string} */ text, kind = "other") => ({ cause: [{ text, kind }] });
const [arn, unknown] = [{ unknown: "s/bucket.arn" }, { $unknown: ["s/bucket.arn"] }];
const url = [{ text: "pg://app:" }, { secret: "s/db.password" }, { text: "@db" }];
const policy = [
  { text: '{"Statement":[{"Action":["s3:GetObject"],"Effect":"Allow","Resource":"' },
  arn,
  { text: '/${aws:username}/*"}],"Version":"2012-10-17"}' },
];

/** The plans of the tests in `crates/cli/src/ui/plan.rs`, by the names of their snapshots. */
const PLANS = {
  "a_plan_names_one_stack_once_and_several_at_each_change-2": {
    changes: [
      change("eu", "target", "create", { stack: "$targets", place: at(2) }),
      change("one", "A::B::C", "delete", { stack: "site", target: "eu" }),
      change("two", "A::B::C", "delete", { stack: "b", target: "eu" }),
    ],
  },
  a_plan_lists_changes_and_counts_the_rest: {
    changes: [
      change("kb", "memory", "no-op"),
      change("index", "File", "create", {
        place: at(18),
        outputs: ["sha256"],
        properties: [
          { name: "content", after: "<h1>Hello</h1>\n" },
          { name: "owner", after: { $unknown: ["site/user.id"] } },
          { name: "script", after: "set -e\nmake\n" },
        ],
      }),
      change("key", "secret", "update", {
        properties: [{ name: "value", before: { $secret: 0 }, after: { $secret: 1 } }],
      }),
      change("customers", "Table", "update", {
        place: at(40),
        ...because("`customers.columns` changed", "property"),
        properties: [
          {
            name: "columns",
            unordered: true,
            place: at(44),
            before: [column("id"), column("email")],
            after: [column("emial"), column("id")],
          },
        ],
        warnings: ["drops the column email and its data"],
      }),
      change("config", "File", "replace", {
        target: "here",
        place: at(30),
        ...because("`config` must be replaced", "replacement"),
        properties: [{ name: "path", before: "a.cfg", after: "b.cfg", forces_replacement: ["path"] }],
      }),
      change("orders", "Database", "no-op", {
        shown_action: "update",
        settings: [{ name: "deletion policy", before: "protect", after: "delete" }],
      }),
      change("old", "webhook", "delete", { shown_action: "forget", ...because("`old` is retained") }),
      change("kept", "memory", "adopt", {
        shown_action: "overwrite",
        ...because("`kept` takes over `mem_1`"),
        diff: { desired: { name: "new" }, current: { name: "old" } },
      }),
      change("kb", "memory", "replace-cleanup", {
        physical_resource_id: "mem_0",
        ...because("`kb` was replaced by an earlier operation"),
      }),
    ],
    settings: [
      { kind: "description", stack: "site", name: "", before: "Old", after: "New" },
      {
        kind: "policy",
        stack: "site",
        name: "ttl",
        after: { Type: "ttl" },
        place: at(9),
        effect: "destroys stack site 2 hours after its creation",
      },
    ],
  },
  a_partly_known_string_has_a_marker_for_each_other_part: {
    changes: [
      change("new", "t", "create", {
        properties: [
          { name: "policy", after: unknown, partial_texts: { "": policy } },
          { name: "zone", after: unknown, partial_texts: { "": [{ unknown: 's/a.zones.split(",").at(0)' }] } },
          { name: "forged", after: "(known after apply: s/bucket.arn) ‹secret›" },
        ],
      }),
      change("old", "t", "update", {
        properties: [
          {
            name: "config",
            before: "a\nb\narn = 1\n",
            after: unknown,
            partial_texts: { "": [{ text: "a\nb\narn = " }, arn, { text: "\n" }] },
          },
          {
            name: "env",
            before: { NEW: "pg://app:canary@db", SAME: { $secret: 0 } },
            after: { NEW: { $secret: 1 }, SAME: { $secret: 0 } },
            partial_texts: { "/NEW": url, "/SAME": url },
          },
        ],
      }),
    ],
  },
};

/** A change's symbol and the set of its words. @param {string} symbol @param {string} text */
function essence(symbol, text) {
  const words =
    text
      .replaceAll("(JSON on one line)", "")
      .replace(/\(\d+ unchanged[^)]*\)/g, "")
      .toLowerCase()
      .match(/[\w‹›]+/g) ?? [];
  return `${symbol} ${[...new Set(words)]
    .filter((it) => !LAYOUT.has(it))
    .toSorted()
    .join(" ")}`;
}

/** Compares the changes on a page with those that the CLI printed. @param {Page} page @param {string} printed */
async function assertSame(page, printed) {
  const expected = [...printed.matchAll(/^ {2}([-+~±«>]) (.*(?:\n+ {4}.*)*)/gm)].map(([, symbol, text]) =>
    essence(symbol, text),
  );
  const cards = await page
    .locator("article")
    .evaluateAll((all) =>
      all.map((it) => [
        it.dataset.action ?? "",
        /** @type {HTMLElement} */ (it).innerText.replace(it.querySelector(".action")?.textContent ?? "", ""),
      ]),
    );
  assert.ok(expected.length > 1, printed);
  assert.deepEqual(
    cards.map(([action, text]) => essence(SYMBOLS[action] ?? "-", text)).toSorted(),
    expected.toSorted(),
  );
}

/** Shows a review with another plan in its response. @param {Page} page @param {string} plan As JSON. */
async function showPlan(page, plan) {
  await page.route(
    "**/api/v1/reviews/*",
    async (route) => {
      const body = JSON.stringify({ ...(await (await route.fetch()).json()), answer: { plan: 0 } });
      await route.fulfill({
        contentType: "application/json",
        body: body.replace('{"plan":0}', () => `{"plan":${plan}}`),
      });
    },
    { times: 1 },
  );
  await page.reload();
  await loaded(page);
}

/** @type {import("./world.mjs").Tests} */
export const TESTS = {
  async "the console and the CLI show the same changes"(world, browser) {
    await world.apply("notes", [file("gone"), file("edited", "one\ntwo\nthree\n"), file("renamed")]);
    const id = await world.submit(
      "notes",
      [file("edited", "one\n2\u202e\nthree\n"), file("renamed", "x", "other.txt"), file("added")],
      "Edit the notes",
    );
    const page = await browser.open("bob", `reviews/${id}`);
    const { stdout, stderr } = await world.run(["review", "show", id]);
    await assertSame(page, stdout + stderr);

    for (const [name, plan] of Object.entries(PLANS)) {
      await showPlan(page, JSON.stringify(plan));
      await assertSame(page, fs.readFileSync(new URL(`formwork__ui__plan__tests__${name}.snap`, SNAPSHOTS), "utf8"));
      if (name.includes("counts")) {
        await browser.inspect(page, "review-all-actions");
        const destruction = await page.locator(".destruction").innerText();
        assert.match(destruction, /replaces 1 .* deletes 1 .* overwrites 1 .* forgets 1 .*ttl.*config.*kb.*kept.*old/s);
      }
    }

    const properties = [
      { name: "id", before: "BIG2", after: "BIG3" },
      { name: "order", before: [1, 2, 3, 4], after: [1, 3, 4, 5] },
      { name: "host", before: "bank", after: "b\u0430nk" },
      { name: "long", after: "line\n".repeat(60) },
    ];
    const inner_changes = [{ address: "aws_db_instance.main", action: "delete", destroys: true }];
    const plan = {
      changes: [
        change("one", "t", "replace", { target: "eu", new_target: "us" }),
        change("network", "TERRAFORM::Module::Call", "update", { target: "eu", properties, inner_changes, destroys: true }),
      ],
      settings: [
        { kind: "policy", name: "short", after: { Type: "ttl" }, effect: "destroys each stack that uses it" },
        { kind: "policy", stack: "s", name: "short", after: { $$ref: "policy://short" }, effect: "destroys stack s" },
      ],
      rule_checks: { rules: 3, changes: 1 },
    };
    await showPlan(page, JSON.stringify(plan).replace(/"BIG(\d)"/g, "900719925474099$1"));
    assert.match(await page.locator(".destruction").innerText(), /deletes 1 resource.*aws_db_instance\.main.*destroys stack s/s);
    for (const text of ["3 rules checked 1 change", "at target eu → us", "Call · at target eu"])
      await page.getByText(text).waitFor();
    assert.deepEqual(await page.locator("del").allInnerTexts(), ["9007199254740992", "2", '"bank"']);
    assert.deepEqual((await page.locator("ins").allInnerTexts()).slice(0, 2), ["9007199254740993", "5"]);
    await page.getByText("(U+0061 → U+0430)").waitFor();
    await page.getByText("23 more lines").click();
    await page.locator("ins", { hasText: "line" }).nth(59).waitFor();
  },
};
