/* The views /locks and /lock. */
"use strict";

const lockLink = (path) => linkTo("lock", {path: full(path)}, make("bdi", full(path), {class: "path"}));
const heldLinks = (p) => p.holds.flatMap((path, i) => [i > 0 ? ", " : "", lockLink(path)]);
const overdueOf = (p) => `Renewal overdue by ${span(p.overdue_ms)}`;
const expiryOf = (p) => `Unless it is renewed, the session expires in ${span(p.expires_in_ms)}`;
const overdueMark = (p) => p.overdue_ms > 0 ? [make("div", overdueOf(p), {class: "bad-text"})] : [];
const heldMark = (p, mood) => p.holds?.length > 0 ? [make("div", "Holds ", {class: `faint ${mood}`}, ...heldLinks(p))] : [];

/* Only holders show the remaining time of a claim, since the time to live of a waiting claim has
 * not started yet. */
function party(p, now, waits, note = "") {
	const claim = !p.claim ? "" : waits ? ", claim" : `, claim with ${span(p.claim_left_ms)} left`;
	return make("li", null, {}, linkTo("session", {id: p.session}, make("bdi", nameOf(p))), " ",
		make("span", `for ${span(now - p.since)}${note}${claim}${p.probe ? ", also accepts another lock" : ""}`, {class: "faint"}),
		make("div", null, {class: "faint"}, make("bdi", whereOf(p))), ...overdueMark(p), ...(p.standby ? [] : heldMark(p, "warn-text")));
}

function parties(label, items, count, rest = "") {
	const cell = make("td", null, {});
	if (count === 0)
		return cell;
	cell.dataset.label = label;
	cell.append(make("ul", null, {}, ...items));
	if (count > items.length || rest)
		cell.append(make("span", rest || `and ${number(count - items.length)} more`, {class: "faint"}));
	return cell;
}

/* Returns a row whose path leads to `url`. */
function pathRow(path, about, url, ...cells) {
	const [code, ...rest] = copyable(path);
	return make("tr", null, {}, make("td", null, {}, make("a", null, {href: url, class: "path"}, code), ...rest, about), ...cells);
}

const delayOf = (l) => `lock-delay of ${span(l.lock_delay_ms)}`
	+ (l.lock_delay_left_ms === undefined ? "" : `, ${span(l.lock_delay_left_ms)} left`);

/* A shared lock can be in lock-delay while it still has other holders. */
function stateOf(l) {
	return [l.holder_count > 0 && `${l.mode}, token ${l.token}`, l.delayed && `in ${delayOf(l)}`].filter(Boolean).join(", ") || "free";
}

function lockRow(l, now) {
	return pathRow(l.full_path, make("div", stateOf(l), {class: l.delayed ? "faint warn-text" : "faint"}), urlOf("lock", {path: l.full_path}),
		parties("holders", l.holders.map((p) => party(p, now, false)), l.holder_count),
		parties("waiters", l.waiters.map((p) => party(p, now, true)), l.waiter_count));
}

function recipeRow(r, now) {
	const l = r.lock ?? {holders: [], waiters: [], holder_count: 0, waiter_count: 0};
	const calm = (list, waits, note) => list.slice(0, 3).map((p) => party({...p, holds: []}, now, waits, note));
	if (r.kind === "election")
		return pathRow(r.full_path, make("div", l.delayed ? `election, in ${delayOf(l)}` : `election, token ${l.token}`,
			{class: l.delayed ? "faint warn-text" : "faint"}), urlOf("lock", {path: r.full_path}),
			parties("leader", calm(l.holders, false, ", leader"), l.holder_count), parties("standbys", calm(l.waiters, true, ", standby"), l.waiter_count));
	const shards = r.kind === "shards", word = shards ? "shard" : "slot";
	const about = [shards ? `${number(r.taken)} of ${number(r.size)} shards held, ${plural(r.user_count, "worker", "workers")}`
		: `semaphore, ${r.taken} of ${r.size} slots held`, r.delayed ? `${number(r.delayed)} in lock-delay` : "",
	shards && r.awaited ? `${number(r.awaited)} with waiters` : ""].filter(Boolean).join(", ");
	const others = r.holders.reduce((n, p) => n - p.part_count, r.taken);
	return pathRow(r.full_path, make("div", about, {class: r.delayed || (shards && r.taken < r.size) ? "warn-text" : "faint"},
		" · ", linkTo("lock", {path: r.full_path}, "details")),
		urlOf("locks", {search: `${r.full_path}/${word}-`}),
		parties("holders", r.holders.map((p) => party(p, now, false, p.part_count > 1 ? `, ${p.part_count} ${word}s` : `, ${word} ${p.first_part}`)),
			r.holders.length, others > 0 ? `and ${plural(others, word, `${word}s`)} held by others` : ""),
		parties("waiters", calm(r.waiters ?? [], true), shards ? 0 : Math.max(r.user_count - r.taken, 0)));
}

function showLockPage(id, rows) {
	showPage(id, rows, (row, now) => row.kind ? recipeRow(row, now) : lockRow(row, now));
}

function drawLocks(page) {
	const search = argument("search");
	showLockPage("lock-rows", page.rows);
	/* A free lock is in no list, but it may have a history. */
	at("look-up").hidden = !/^\/ls\/[^/]+\/.*[^/]$/.test(search) || page.rows.length > 0;
	at("look-up").href = urlOf("lock", {path: search});
	if (!page.all_semaphores)
		return "Semaphores with waiters may be missing. Search for a path prefix, or use the master's page.";
	return pageNote(page, search !== "" ? "No lock in use matches the search. For finished holds, use “chubby history --recursive”."
		: argument("awaited") === "1" ? "No lock has waiters." : "No locks are held.");
}

function showQueues({board, cell}) {
	const queues = board?.queues ?? {rows: []}, search = argument("search");
	const matches = (path) => search.startsWith("/") ? path.startsWith(search.replace("/ls/local/", () => `/ls/${cell}/`))
		: path.toLowerCase().includes(search.toLowerCase());
	const rows = queues.rows.filter((q) => matches(q.full_path))
		.sort((a, b) => a.full_path.localeCompare(b.full_path));
	at("queues").hidden = rows.length === 0 && surveyNote(queues) === "";
	at("queues-note").textContent = surveyNote(queues);
	showRows("queue-rows", rows, (q, now) => make("tr", null, {},
		make("td", null, {}, ...copyable(q.full_path)),
		labelled("waiting", number(q.waiting)), labelled("running", number(q.running)),
		labelled("dead-letter", number(q.dead), q.dead > 0 ? "warn-text" : ""),
		labelled("oldest waiting", q.waiting > 0 ? span(now - q.oldest) : "")));
}

/* ---- one lock ------------------------------------------------------------------------------ */

const ENDS = {released: "released", session_closed: "released", session_expired: "its session expired",
	session_ended: "an operator ended its session", revoked: "an operator revoked it", node_deleted: "the node was deleted",
	restored: "the cell was restored from a backup", timed_out: "its claim expired", died: "its process died"};

function whoCell(p) {
	return make("td", null, {class: "who"}, linkTo("session", {id: p.session}, make("bdi", nameOf(p))),
		...(p.path ? [", ", linkTo("lock", {path: full(p.path)}, p.path.split("/").pop())] : []),
		make("div", null, {class: "faint"}, make("bdi", whereOf(p))));
}

const sinceCell = (p, now) => make("td", `${clock(p.since)} `, {class: "since", "data-label": p.until ? "acquired" : "since"},
	make("span", `for ${span((p.until ?? now) - p.since)}`, {class: "faint"}));

/* Only the master reports `expires_in_ms`. Other replicas cannot tell whether a holder is healthy. */
function holderState(p, now) {
	if (p.claim)
		return make("div", `Claim until about ${clock(now + p.claim_left_ms)}, ${span(p.claim_left_ms)} left`, {class: "good-text"});
	if (p.overdue_ms > 0)
		return make("div", null, {}, ...overdueMark(p), make("div",
			`${expiryOf(p)}, and stops blocking the lock in ${span(p.expires_in_ms + p.lock_delay_ms)}.`, {class: "faint"}));
	return p.expires_in_ms === undefined ? make("div", "Holding") : make("div", "Holding", {class: "good-text"});
}

function holderRow(p, now) {
	return make("tr", null, {}, whoCell(p), sinceCell(p, now), labelled("token", p.token), labelled("principal", p.principal ?? ""),
		make("td", null, {class: "state"}, holderState(p, now),
			...(p.awaited_path ? [make("div", "Waiting for ", {class: "faint warn-text"}, lockLink(p.awaited_path))] : [])));
}

function waiterRow(p, now) {
	return make("tr", null, {}, labelled("position", number(p.position)), whoCell(p), sinceCell(p, now),
		labelled("requested", `${p.mode}${p.claim ? ", as a claim" : ""}${p.probe ? ", or another lock" : p.standby ? ", as a standby" : ""}`),
		make("td", null, {class: "state"}, ...overdueMark(p),
			p.overdue_ms > 0 ? make("div", `${expiryOf(p)}.`, {class: "faint"}) : make("div", "Waiting"), ...heldMark(p, "")));
}

function slotsNote(s) {
	const delayed = s.delayed > 0 ? `, ${number(s.delayed)} in lock-delay` : "";
	return (s.kind === "shards" ? `Shard group: ${plural(s.holder_count, "shard", "shards")} held${delayed}.`
		: `Semaphore: ${plural(s.holder_count, "slot", "slots")} held${delayed}, ${plural(s.waiter_count, "waiter", "waiters")}.`)
		+ (s.delayed_path ? ` The first lock-delay ends in ${span(s.lock_delay_left_ms)}.` : "");
}

const lockNote = (lock) => `State: ${stateOf(lock)}. ${plural(lock.holder_count, "holder", "holders")}, ${plural(lock.waiter_count, "waiter", "waiters")}.`;

/* The latest answers of the replica, which arrive separately. */
const thisLock = {page: null, holds: []};
const DELAYING_ENDS = ["session_expired", "session_ended", "revoked", "restored", "died"];

/* Returns the sentence that names the hold whose end began the lock-delay of a lock or a slot. */
function delayCause(slotPath) {
	const h = thisLock.holds.find((hold) => hold.path === slotPath && DELAYING_ENDS.includes(hold.end));
	return !h ? "A lock-delay begins when a holder fails or its lock is revoked. It keeps the lock unavailable until it ends."
		: `The lock-delay began when ${who(h)} lost the lock at ${clock(h.until)}: ${endOf(h)}.`;
}

/* Shows what `chubby who` adds to the holders and waiters. */
function showLockFacts() {
	if (!thisLock.page)
		return;
	const {rows: [lock], slots, has_contents: hasContents, has_children: hasChildren, master_age_ms: age} = thisLock.page;
	const holders = [...slots?.holders ?? [], ...lock?.holders ?? []], isFree = !slots && !(lock?.holder_count > 0);
	/* A new master restarts every lease, so a dead holder looks healthy at first. */
	const mayBeOverdue = holders.some((p) => p.overdue_ms === 0 && age < p.expires_in_ms && p.since < latest.now - age);
	const facts = [lock?.delayed && delayCause(), slots?.delayed_path && delayCause(slots.delayed_path),
		latest.restore_wait_ms > 0 && `The restored cell does not grant locks for another ${span(latest.restore_wait_ms)}.`,
		mayBeOverdue && `The master changed ${span(age)} ago, so an overdue renewal may not show yet.`,
		isFree && hasContents && "The node has contents, which a library such as ShedLock may use as its own lock. “chubby cat” shows them."];
	show("lock-facts", [facts.filter(Boolean), isFree && hasChildren], ([texts, isParent]) => [...texts.map((text) => make("p", text)),
		...(isParent ? [make("p", "This node has children. ", {}, linkTo("locks", {search: `${argument("path")}/`}, "Show the locks below it"))] : [])]);
}

function drawLock(page) {
	const {rows: [lock], slots, workers} = page, first = Number(argument("after")) + 1;
	const numbered = (of, mode) => (of?.waiters ?? []).map((p, i) => ({mode, holds: [], ...p, position: first + i}));
	showPage("holders", [...slots?.holders ?? [], ...lock?.holders.map((p) => ({...p, token: lock.token})) ?? []], holderRow);
	showPage("waiters", [...numbered(slots, "a slot"), ...numbered(workers, "a job"), ...numbered(lock)], waiterRow);
	thisLock.page = page;
	showLockFacts();
	return [slots && slotsNote(slots), workers && `Queue: ${plural(workers.waiter_count, "worker is", "workers are")} waiting for a job.`,
		lock && lockNote(lock)].filter(Boolean).join(" ") || "Free: this lock has no holders or waiters.";
}

/* A run of `chubby lock --once-per` closes its session, and only a skipped start releases. */
const isSkipped = (h) => h.end === "released" && h.command.startsWith("chubby lock --once-per");
const endOf = (h) => isSkipped(h) ? "skipped: the command was not run" : h.reason || ENDS[h.end] || h.end;

/* A lost hold is abnormal even if it was released. A failed command is not. */
function endCell(h) {
	const isReleased = ENDS[h.end] === "released";
	/* Many programs exit with 0 when they are told to stop. */
	const command = h.signal ? `was killed by signal ${h.signal}` : h.exit_status === 0 ? (h.lost ? "exited with status 0" : "succeeded")
		: h.exit_status ? `failed with status ${h.exit_status}` : "";
	return make("td", null, {"data-label": "outcome"},
		make("span", h.lost && isReleased ? "lost: the holder could not renew its lease in time" : endOf(h),
			{class: h.lost || !isReleased ? "warn-text" : ""}),
		...(command ? [make("div", `the command ${command}`, {class: h.exit_status === 0 ? "faint" : "failed"})] : []));
}

function drawHistory({holds, more}) {
	say("history-note", !holds ? "This port does not authenticate its users, so it does not show this history. Run the command below, or set tls-web = yes."
		: more ? "These are the latest holds. The command below shows all of them." : holds.length === 0 ? "The history has no earlier holds of this lock." : "");
	showPage("holds", holds ?? [], (h, now) => make("tr", null, {}, whoCell(h), sinceCell(h, now), labelled("token", h.token), endCell(h)));
	thisLock.holds = holds ?? [];
	showLockFacts();
}

function openLock() {
	const path = argument("path");
	at("lock-title").replaceChildren(...copyable(path));
	at("history-command").replaceChildren(...copyable(`chubby history ${quoted(path)}`));
	followList(drawLock);
	follow(urlOf("history.json", {path}), drawHistory, (error) => say("history-note", `Cannot show the history: ${error}.`));
}
