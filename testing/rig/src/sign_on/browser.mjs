// Signs in, confirms a terminal's code and signs out, as a person would. Prints the text of each of the agent's pages.
// Usage: browser.mjs CHROMIUM AGENT_URL USER_CODE
import { chromium } from "playwright-core";

const [executablePath, agent, code] = process.argv.slice(2);
// The provider's pages name a web font. No name resolves, so no request leaves loopback.
const args = ["--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost"];
const browser = await chromium.launch({ executablePath, args });
const page = await browser.newPage();
page.setDefaultTimeout(120_000);
page.on("console", (message) => message.text().includes("Content Security Policy") && console.log(message.text()));

/** @param {string} name */
const press = (name) => page.getByRole("button", { name }).click();
/** @param {string} heading */
async function show(heading) {
  await page.getByRole("heading", { name: heading }).waitFor();
  console.log(`${await page.locator("main").innerText()}\n---`);
}

await page.goto(`${agent}/auth/start`);
await page.getByPlaceholder("Enter any login").fill("ada");
await page.getByPlaceholder("and password").fill("any");
await press("Sign-in");
await press("Continue");
await show("You are signed in");
console.log(`cookies that scripts see: "${await page.evaluate(() => document.cookie)}"\n---`);

await page.goto(`${agent}/auth/activate`);
await show("Sign in a terminal");
await page.getByRole("textbox").fill(code.toLowerCase());
await press("Continue");
await show("Is this your terminal?");
await press("Confirm");
await show("The terminal is signed in");

await page.goto(`${agent}/auth/signed-in`);
await press("Sign out");
await show("You are signed out");
await browser.close();
