// Tests the console in Chromium, against a real server on loopback. `cargo xtask test --suite console` supplies the paths.
//
// Usage: node run.mjs --binary FORMWORK --packages DIR --terraform DIR [--chromium PATH] [--only TEXT] [--scale] [--screenshots DIR]
//
// --packages     the directory whose node_modules has playwright-core and axe-core
// --terraform    the directory with bin/tofu, and with a mirror of providers in plugins
// --only         runs the tests whose names contain this
// --scale        measures each screen with 10,000 resources, instead of the other tests
// --screenshots  saves every screen, light and dark
//
// With FORMWORK_CONSOLE_DIR set, the server serves the console from that directory.
import { parseArgs } from "node:util";
import { TESTS as APPROVALS } from "./approvals.mjs";
import { Browser } from "./browser.mjs";
import { TESTS as GRAPH } from "./graph.mjs";
import { TESTS as OUTCOMES } from "./outcomes.mjs";
import { TESTS as PLANS } from "./plans.mjs";
import { TESTS as PROGRESS } from "./progress.mjs";
import { TESTS as REVIEWS } from "./reviews.mjs";
import { TESTS as SCALE } from "./scale.mjs";
import { TESTS as SCREENS } from "./screens.mjs";
import { World } from "./world.mjs";

const { values: options } = parseArgs({
  options: {
    binary: { type: "string" },
    packages: { type: "string" },
    terraform: { type: "string" },
    chromium: { type: "string", default: "/usr/bin/chromium" },
    only: { type: "string", default: "" },
    scale: { type: "boolean" },
    screenshots: { type: "string" },
  },
});
if (!options.binary || !options.packages || !options.terraform) throw new Error("Pass --binary, --packages and --terraform");
const all = Object.entries(options.scale ? SCALE : { ...REVIEWS, ...APPROVALS, ...PLANS, ...PROGRESS, ...SCREENS, ...GRAPH, ...OUTCOMES });
const tests = all.filter(([name]) => name.includes(options.only));
if (tests.length === 0) throw new Error(`No test's name contains "${options.only}"`);

const world = new World(options.binary, options.terraform);
const browser = new Browser(world, options.packages, options.screenshots);
process.on("exit", () => world.remove());
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(1));
await Promise.all([world.open(), browser.launch(options.chromium)]);
let failures = 0;
for (const [name, test] of tests) {
  const started = performance.now();
  try {
    await test(world, browser);
    await browser.checkResponses();
    console.log(`ok      ${name} (${((performance.now() - started) / 1000).toFixed(1)} s)`);
  } catch (error) {
    failures++;
    console.log(`FAILED  ${name}\n`, error, await browser.describe());
  }
}
await browser.close();
process.exit(failures ? 1 : 0);
