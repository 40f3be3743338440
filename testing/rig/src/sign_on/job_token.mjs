// Asks the runner for a token with GitHub's own client, and prints it on the last line.
// Usage: job_token.mjs AUDIENCE
import { getIDToken } from "@actions/core";

console.log(await getIDToken(process.argv[2]));
