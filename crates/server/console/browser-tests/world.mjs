// A server in a temporary directory, its users, and the projects that they apply.
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import net from "node:net";
import os from "node:os";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { Mock } from "./mock.mjs";

/** @typedef {Record<string, (world: World, browser: import("./browser.mjs").Browser) => Promise<void>>} Tests */

/** The value of every secret. No response to the browser may contain it. */
export const SECRET = "canary-7f3a9c-secret";
export const PASSWORD = "a long enough password";

/** @param {string} what @param {() => unknown} holds */
export async function until(what, holds) {
  for (const deadline = Date.now() + 120_000; !(await holds()); await sleep(50)) {
    assert.ok(Date.now() < deadline, `timed out waiting for ${what}`);
  }
}

/** @param {net.Server} server */
async function listen(server) {
  await once(server.listen(0, "127.0.0.1"), "listening");
  return /** @type {net.AddressInfo} */ (server.address()).port;
}

/** @param {string} label @param {string} [content] @param {string} [name] */
export const file = (label, content = `${label}\n`, name = `${label}.txt`) =>
  `new fs.File { label = ${JSON.stringify(label)}; path = "${name}"; content = ${JSON.stringify(content)} }`;

export class World {
  directory = fs.mkdtempSync(path.join(os.tmpdir(), "console-"));
  mock = new Mock();
  url = "";
  project = "";
  /** The data directory's token. */
  token = "";
  /** A key of ada's that may only plan. */
  planKey = "";
  submissions = 0;
  /** @type {import("node:child_process").ChildProcess | undefined} */
  server;

  /** @param {string} binary @param {string} terraform The directory of OpenTofu and its providers. */
  constructor(binary, terraform) {
    this.binary = path.resolve(binary);
    const mirror = `filesystem_mirror { path = "${path.resolve(terraform, "plugins")}" }`;
    fs.writeFileSync(this.path(".terraformrc"), `disable_checkpoint = true\nprovider_installation {\n${mirror}\n}\n`);
    /** @type {NodeJS.ProcessEnv} */
    this.environment = {
      PATH: [path.dirname(this.binary), path.resolve(terraform, "bin"), process.env.PATH].join(path.delimiter),
      HOME: this.path("."),
      FORMWORK_DATA_DIR: this.path("data"),
      FORMWORK_CONSOLE_DIR: process.env.FORMWORK_CONSOLE_DIR && path.resolve(process.env.FORMWORK_CONSOLE_DIR),
    };
  }

  /** @param {...string} names */
  path(...names) {
    return path.join(this.directory, ...names);
  }

  /** Starts the server. ada and bob are admins; carol may see only the stack `site`. */
  async open() {
    await this.mock.start();
    const probe = net.createServer();
    this.url = `http://127.0.0.1:${await listen(probe)}`;
    await once(probe.close(), "close");
    fs.writeFileSync(this.path("types.json"), JSON.stringify(this.mock.types()));
    await this.run(["init", "project"], { in: "." });
    await this.start();
    this.token = fs.readFileSync(this.path("data", "admin.token"), "utf8").trim();
    const user = (/** @type {string} */ username, role = "admin") =>
      this.api("users", { username, password: PASSWORD, role });
    const policy = async (/** @type {string[]} */ action, resource = "*") =>
      (await this.api("policies", { document: { statement: [{ effect: "Allow", action, resource: [resource] }] } })).id;
    const [carol] = await Promise.all([user("carol", "user"), user("ada"), user("bob")]);
    await this.apply("base", [file("readme")]);
    this.project = (await this.api("projects")).data[0].id;
    await this.run([
      "attach-user-policies",
      carol.id,
      "--policy-id",
      await policy(["stacks:ListStacks", "stacks:PlanStack"], "srn:*:stack:site"),
    ]);
    const { token } = await this.api("users/login", { username: "ada", password: PASSWORD });
    const key = {
      name: "pipeline",
      project_id: this.project,
      policy_ids: [await policy(["stacks:PlanStack", "stacks:ListStacks"])],
    };
    this.planKey = (await this.api("api-keys", key, token)).key;
  }

  async start() {
    const log = fs.openSync(this.path("server.log"), "a");
    const env = {
      ...this.environment,
      FORMATION_RESOURCE_TYPES_CONFIG: this.path("types.json"),
      HANDLER_SECRET: SECRET,
      TOOL_EGRESS_ALLOWED_HOSTS: new URL(this.mock.url).host,
    };
    const server = spawn(this.binary, ["server", "start", "--listen", new URL(this.url).host], {
      env,
      cwd: this.directory,
      stdio: ["ignore", log, log],
    });
    this.server = server;
    await until("the server", () => {
      assert.equal(server.exitCode, null, fs.readFileSync(this.path("server.log"), "utf8"));
      return fetch(`${this.url}/ready`).then(
        (it) => it.ok,
        () => false,
      );
    });
  }

  async kill() {
    assert.ok(this.server?.kill("SIGKILL"));
    if (this.server) await once(this.server, "exit");
  }

  remove() {
    this.server?.kill("SIGKILL");
    fs.rmSync(this.directory, { recursive: true, force: true, maxRetries: 5 });
  }

  /**
   * Runs a command, which must succeed unless `fails` is set.
   * @param {string[]} words @param {{in?: string, token?: string, fails?: boolean}} [options]
   * @returns {Promise<{stdout: string, stderr: string}>}
   */
  async run(words, { in: directory = "project", token, fails = false } = {}) {
    const env = token ? { ...this.environment, FORMWORK_URL: this.url, FORMWORK_TOKEN: token } : this.environment;
    const { failed, stdout, stderr } = await new Promise((resolve) => {
      const options = { env, cwd: this.path(directory), maxBuffer: 1 << 28 };
      execFile(this.binary, words, options, (error, out, err) =>
        resolve({ failed: Boolean(error), stdout: out, stderr: err }),
      ).stdin?.end();
    });
    assert.equal(failed, fails, `formwork ${words.join(" ")}\n${stdout.slice(-2000)}${stderr.slice(-2000)}`);
    return { stdout, stderr };
  }

  /** Runs a line in a shell, which must succeed. `--yes` stands for the user's answer to its question. @param {string} line */
  async paste(line, { in: directory = "project", confirms = true } = {}) {
    const options = { env: this.environment, cwd: this.path(directory) };
    await promisify(execFile)("/bin/sh", ["-c", `${line}${confirms ? " --yes" : ""} </dev/null`], options);
  }

  /** A GET, or with a body a POST, which must succeed. @param {string} route @param {object} [body] @returns {Promise<any>} */
  async api(route, body, token = this.token) {
    const headers = {
      "content-type": "application/json",
      connection: "close",
      ...(token && { authorization: `Bearer ${token}` }),
    };
    const response = await fetch(
      `${this.url}/api/v1/${route}`,
      body ? { method: "POST", headers, body: JSON.stringify(body) } : { headers },
    );
    const text = await response.text();
    assert.ok(response.ok, `${route}: ${response.status} ${text}`);
    return text && JSON.parse(text);
  }

  /** Writes the forma of a stack, whose files are in `files/STACK`. @param {string} stack @param {string[]} resources */
  declare(stack, resources, settings = "") {
    fs.mkdirSync(this.path("files", stack), { recursive: true });
    const lines = [
      'extends "@formae/forma.pkl"',
      ...["formae/formae", "local/fs", "local/random", "local/target"].map((it) => `import "@${it}.pkl"`),
      "forma {",
      `new formae.Stack { label = "${stack}"; ${settings} }`,
      `new formae.Target { label = "${stack}-files"; config = new target.Config { root = "${this.path("files", stack)}" } }`,
      ...resources,
      "}",
    ];
    fs.writeFileSync(this.path("project", `${stack}.pkl`), `${lines.join("\n")}\n`);
    return `${stack}.pkl`;
  }

  /** @param {string} stack @param {string[]} resources */
  async apply(stack, resources, message = `Set up ${stack}`, settings = "") {
    await this.run(["apply", this.declare(stack, resources, settings), "--yes", "--message", message]);
  }

  /** Submits a plan with ada's key, and returns the review's id. @param {string} stack @param {string[]} resources @param {string} message @returns {Promise<string>} */
  async submit(stack, resources, message, settings = "") {
    // With a source of its own, it outdates no other review.
    const options = ["--submit", "--message", message, "--review-source", `pull/${++this.submissions}`];
    await this.run(["plan", this.declare(stack, resources, settings), ...options], { token: this.planKey });
    return (await this.api("reviews?limit=1")).data[0].id;
  }
}
