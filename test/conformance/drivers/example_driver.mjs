// The driver of docs/examples/chubby_lock.mjs: see ../driver.md. Its arguments are the top of the
// source tree, and the directory with the packages.
//
// The example is a program that takes one lock. As docs/node.md says, the driver replaces its last
// loop, and starts it again after a lost session. It runs the text once for each attempt, all in
// this process, and gives each run a `process` of its own, and timers that end with it.
import {readFileSync} from "node:fs";
import {createRequire} from "node:module";
import {createInterface} from "node:readline";

const [top, room] = process.argv.slice(2), require = createRequire(`${room}/`);
const grpc = require("@grpc/grpc-js"), loader = require("@grpc/proto-loader");
const definition = loader.loadSync(`${top}/proto/chubby/v1/chubby.proto`, {defaults: true});
// With the same credentials the runs share their connections, as they do without TLS.
const {createSsl} = grpc.credentials;
let credentials;
grpc.credentials.createSsl = (...files) => credentials ??= createSsl(...files);

let text = readFileSync(`${top}/docs/examples/chubby_lock.mjs`, "utf8");
for (const [old, now] of [
  [/^import .*$/gm, ""],
  [/"CreateSession", \{/, `$&leaseMs: ${process.env.LEASE_MS}, `],
  [/"Acquire", \{/, "$&lockDelayMs: 0, "],
  [/^for \(let text;[^]*/m, "work(grant.fencingToken, holds);"],
]) {
  if (!text.match(old))
    throw new Error(`the example has no ${old}`);
  text = text.replace(old, now);
}
const example = new (async () => {}).constructor(
  "grpc", "loadSync", "readFileSync", "process", "console", "setTimeout", "sleep", "work", text);

const say = (...words) => console.log(words.join(" ").replace(/\s+/g, " "));
const attempts = new Map();

function start(name, path) {
  const handlers = {}, attempt = {};
  let hasExited = false, why = "", exit;
  const exited = new Promise(resolve => exit = resolve).then(status => {
    hasExited = true;
    if (attempt.holds || attempt.isStopped)
      return;
    if (status === 76 || attempt.isExpired)
      start(name, path);
    else
      say(name, "failed", why);
  });
  const own = {argv: ["node", "example", path], env: process.env, pid: process.pid,
    exit: status => new Promise(() => exit(status)), // It never returns.
    on(event, handler) { handlers[event] = handler; return own; }};
  const later = (callback, ms, ...more) => setTimeout(() => hasExited || callback(...more), ms);
  const complain = message => {
    why = message;
    if (attempt.holds && !attempt.isStopped)
      say(name, "lost");
  };
  attempt.stop = () => {
    attempt.isStopped = true;
    handlers.SIGTERM();
    return exited;
  };
  attempts.set(name, attempt);
  example(grpc, () => definition, readFileSync, own, {error: complain}, later,
    ms => new Promise(resolve => later(resolve, ms)),
    (token, holds) => {
      if (hasExited || attempt.isStopped || why)
        return;
      attempt.holds = holds;
      say(name, "granted", token);
    },
  ).catch(error => {
    attempt.isExpired = error.code === grpc.status.FAILED_PRECONDITION;
    if (handlers.uncaughtException)
      return handlers.uncaughtException(error);
    throw error;
  });
}

say("- ready");
for await (const line of createInterface({input: process.stdin})) {
  const [command, name, path] = line.split(" "), attempt = attempts.get(name);
  if (command === "lock")
    start(name, path);
  else if (command === "cancel")
    attempt.stop(), say(name, "failed cancelled");
  else if (command === "held")
    say(name, "held", attempt.holds());
  else if (command === "unlock")
    attempt.stop().then(() => say(name, "released"));
}
await Promise.all([...attempts.values()].map(attempt => attempt.stop()));
process.exit(0);
