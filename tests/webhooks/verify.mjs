// Reads [{secret, headers, body}] from standard input, and prints what the Standard Webhooks library makes of each:
// its payload, or the name of the error.
import { readFileSync } from "node:fs";

import { Webhook } from "standardwebhooks";

const results = JSON.parse(readFileSync(0, "utf8")).map(({ secret, headers, body }) => {
  try {
    return new Webhook(secret).verify(body, headers);
  } catch (error) {
    return error.name;
  }
});
console.log(JSON.stringify(results));
