// node chubby_lock.mjs LOCK FILE: holds LOCK, and prints FILE until it says "stop". See node.md.
import grpc from "@grpc/grpc-js"; import {loadSync} from "@grpc/proto-loader";
import {setTimeout as sleep} from "node:timers/promises"; import {readFileSync} from "node:fs";
const [path, file] = process.argv.slice(2), {CHUBBY_SERVERS, CHUBBY_TLS} = process.env;
const AGAIN = ["UNAVAILABLE", "DEADLINE_EXCEEDED", "RESOURCE_EXHAUSTED", "CANCELLED"];
const {v1} = grpc.loadPackageDefinition(loadSync("chubby.proto", {defaults: true})).chubby;
const credentials = !CHUBBY_TLS ? grpc.credentials.createInsecure() : grpc.credentials.createSsl(
  ...["ca.crt", "tls.key", "tls.crt"].map(name => readFileSync(`${CHUBBY_TLS}/${name}`)));
const replicas = (CHUBBY_SERVERS ?? "127.0.0.1").split(",").map(address => new v1.Chubby(
  address.replace(/^[^:]+$|]$/, "$&:7401"), credentials, {"grpc.max_reconnect_backoff_ms": 1000,
  "grpc.ssl_target_name_override": address.match(/^[\d.]+(?=:|$)|(?<=\[).+(?=])/)?.[0].concat("."),
  "grpc.enable_http_proxy": 0, "grpc.keepalive_time_ms": 1000, "grpc.keepalive_timeout_ms": 2000}));
const clocks = () => [performance.now(), Date.now()]; // The first stops while the machine sleeps.
let master = 0, sessionId, held = [], leaseEnds, leaseTimer, ending;
async function call(method, request, number) { // Asks the replicas in turn for the master's answer.
  for (let i = master; ; i = (i + 1) % replicas.length, await sleep(50)) {
    const sent = clocks(), header = {sessionId, number, lowestUnanswered: number};
    const [error, reply] = await new Promise(done => replicas[i][method]({header, ...request},
      {deadline: Date.now() + 2000 + (request.waitMs ?? 0)}, (...answer) => done(answer)));
    if (!error) { master = i; return {...reply, sent}; }
    if (!AGAIN.includes(grpc.status[error.code])) throw error; } }
const end = (status, why) => ending ??= (why && console.error(why), Promise.race(
  [sessionId && call("EndSession", {}), sleep(3000)]).finally(() => process.exit(status)));
const holds = () => !ending && clocks().every((now, i) => now < leaseEnds[i]); // Ask at each step.
async function keepAlive() {
  const {sent, heldMs, leftMs, events} = await call("KeepAlive", {immediate: true, held});
  if (events.length) return end(76, `lost: ${events[0].message}`);
  clearTimeout(leaseTimer); leaseEnds = sent.map(time => time + 0.98 * (heldMs + leftMs));
  leaseTimer = setTimeout(end, leaseEnds[0] - performance.now(), 76, "lost: the lease is over");
  setTimeout(() => keepAlive().catch(error => end(76, `lost: ${error.details}`)), 1000); }
process.on("SIGINT", () => end(130)).on("SIGTERM", () => end(143));
process.on("uncaughtException", error => end(1, error.details ?? error));
({sessionId} = await call("CreateSession", {pid: process.pid, command: "chubby_lock.mjs"}));
await keepAlive();
const lock = await call("Open", {path, handleNumber: 1, write: true, create: "CREATE_MAY"}, 1);
const grant = (await call("Acquire", {handle: lock.handle, mode: "LOCK_EXCLUSIVE"}, 2)).grant ??
  (await call("Wait", {handle: lock.handle, waitMs: 5000})).grant;
held = [{instance: lock.stat.instance, handleNumber: 1, revision: grant.revision}];
const fenceName = path.split("/").fill(`${grant.sequencer}`.split("/")[2], 2, 3).join("/");
for (let text; text !== "stop";) { // This loop is the work. Give your storage the name and token.
  let {contents, revision} = await call("Read", {path: file}), events = [];
  if (!holds()) await end(76, "lost: the lease is over");
  console.log(`token ${grant.fencingToken} of ${fenceName}: ${text = contents.toString().trim()}`);
  while (text !== "stop" && !events.length)
    ({events, revision} = await call("Watch", {path: file, after: revision, waitMs: 5000})); }
await end(0);
