// A program that uses node-zookeeper-client. clients_test.py says how it is driven.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createRequire } from 'node:module';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';

const zookeeper = createRequire(`${process.cwd()}/`)('node-zookeeper-client');
const { ACL, CreateMode, Event, Exception, Id, Permission } = zookeeper;

const call = (object, method, ...words) => promisify(object[method]).apply(object, words);
const refused = (promise, code) => assert.rejects(promise, (error) => error.getCode() === code);

async function connect() {
  const client = zookeeper.createClient(process.argv[2], { sessionTimeout: 30000, spinDelay: 100 });
  client.connect();
  await once(client, 'connected');
  return client;
}

// Repeats a call for as long as it fails for want of a connection.
async function again(...words) {
  for (;;) {
    try {
      return await call(...words);
    } catch (error) {
      assert.equal(error.getCode(), Exception.CONNECTION_LOSS);
    }
  }
}

// Sets a watch, and returns a function that waits for the kind of its event.
async function watch(client, method, path) {
  let watcher;
  const event = new Promise((resolve) => { watcher = resolve; });
  await call(client, method, path, watcher);
  return async () => (await event).getType();
}

const [a, b] = [await connect(), await connect()];
const created = await watch(b, 'exists', '/node/deep');
await call(a, 'mkdirp', '/node/deep/er');
assert.equal(await created(), Event.NODE_CREATED);
await refused(call(a, 'create', '/node'), Exception.NODE_EXISTS);
assert.equal(await call(a, 'create', '/node/n-', CreateMode.PERSISTENT_SEQUENTIAL),
  '/node/n-0000000001');
assert.equal(await call(b, 'getData', '/node'), undefined);
assert.equal((await call(a, 'setData', '/node', Buffer.from('één'), 0)).version, 1);
await refused(call(a, 'setData', '/node', Buffer.from('x'), 0), Exception.BAD_VERSION);
assert.equal(String(await call(b, 'getData', '/node')), 'één');

const changed = await watch(b, 'getChildren', '/node');
await call(a.transaction().check('/node', 1).create('/node/m').setData('/node/m', Buffer.from('x'))
  .remove('/node/n-0000000001'), 'commit');
assert.equal(await changed(), Event.NODE_CHILDREN_CHANGED);
await refused(call(a.transaction().remove('/node/m').check('/node', 7), 'commit'),
  Exception.BAD_VERSION);
await call(a, 'removeRecursive', '/node/deep', -1);
assert.deepEqual(await call(b, 'getChildren', '/node'), ['m']);

a.addAuthInfo('digest', Buffer.from('anna:secret'));
await call(a, 'setACL', '/node/m', [new ACL(Permission.ALL, new Id('auth', ''))]);
assert.match((await call(a, 'getACL', '/node/m'))[0].id.id, /^anna:/);
await refused(call(b, 'getData', '/node/m'), Exception.NO_AUTH);

await call(a, 'create', '/node/mine', CreateMode.EPHEMERAL);
const session = Buffer.from(a.getSessionId());
const faults = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
for (;;) {
  const written = await watch(a, 'getData', '/node');
  console.log('ready');
  if ((await faults.next()).done) break;
  await again(b, 'setData', '/node', Buffer.from('x'));
  assert.equal(await written(), Event.NODE_DATA_CHANGED);
  assert.equal(String(await again(a, 'getData', '/node/m')), 'x');
  assert.deepEqual((await call(b, 'exists', '/node/mine')).ephemeralOwner, session);
}
const deleted = await watch(b, 'exists', '/node/mine');
a.close();
assert.equal(await deleted(), Event.NODE_DELETED);
b.close();
