/* The views /locks and /lock. */
"use strict";

const heldLinks = (p) => p.holds.map(full).flatMap((path, i) => [i > 0 ? ", " : "", linkTo("lock", {path}, make("bdi", path))]);

function party(p, now, note = "") {
	const item = make("li", null, {}, linkTo("session", {id: p.session}, make("bdi", nameOf(p))), " ",
		make("span", null, {class: "faint"}, make("bdi", whereOf(p)), `, for ${span(now - p.since)}${note}`));
	if (p.claim)
		item.append(make("span", ", claim", {class: "faint", "data-claim": p.session}));
	if (p.probe)
		item.append(make("span", ", or for another lock", {class: "faint"}));
	if (p.holds && p.holds.length > 0 && !p.standby)
		item.append(make("span", ", holds ", {class: "warn-text"}, ...heldLinks(p)));
	return item;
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

const stateOf = (l) => l.holder_count > 0 ? `${l.mode}, token ${l.token}` : l.delayed ? "in lock-delay" : "free";

function lockRow(l, now) {
	return pathRow(l.full_path, make("div", stateOf(l), {class: "faint"}), urlOf("lock", {path: l.full_path}),
		parties("held by", l.holders.map((p) => party(p, now)), l.holder_count),
		parties("awaited by", l.waiters.map((p) => party(p, now)), l.waiter_count));
}

function recipeRow(r, now) {
	const l = r.lock ?? {holders: [], waiters: [], holder_count: 0, waiter_count: 0};
	const calm = (list, note) => list.slice(0, 3).map((p) => party({...p, holds: []}, now, note));
	if (r.kind === "election")
		return pathRow(r.full_path, make("div", `election, token ${l.token}`, {class: "faint"}), urlOf("lock", {path: r.full_path}),
			parties("leader", calm(l.holders, ", leader"), l.holder_count), parties("standbys", calm(l.waiters, ", standby"), l.waiter_count));
	const shards = r.kind === "shards", word = shards ? "shard" : "slot";
	const about = [shards ? `${number(r.taken)} of ${number(r.size)} shards held, ${plural(r.user_count, "worker", "workers")}`
		: `semaphore, ${r.taken} of ${r.size} slots taken`, r.delayed ? `${number(r.delayed)} in lock-delay` : "",
	shards && r.awaited ? `${number(r.awaited)} awaited` : ""].filter(Boolean).join(", ");
	const others = r.holders.reduce((n, p) => n - p.part_count, r.taken);
	return pathRow(r.full_path, make("div", about, {class: r.delayed || (shards && r.taken < r.size) ? "warn-text" : "faint"},
		" · ", linkTo("lock", {path: r.full_path}, "details")),
		urlOf("locks", {search: `${r.full_path}/${word}-`}),
		parties("held by", r.holders.map((p) => party(p, now, p.part_count > 1 ? `, ${p.part_count} ${word}s` : `, ${word} ${p.first_part}`)),
			r.holders.length, others > 0 ? `and ${plural(others, word, `${word}s`)} at others` : ""),
		parties("awaited by", calm(r.waiters ?? []), shards ? 0 : Math.max(r.user_count - r.taken, 0)));
}

/* Shows a page of locks and recipes. Only holders show the remaining time of a claim, since the time
 * to live of a waiting claim has not started yet. */
function showLockPage(id, rows) {
	showPage(id, rows, (row, now) => row.kind ? recipeRow(row, now) : lockRow(row, now));
	const holders = rows.flatMap((row) => (row.lock ?? row).holders ?? []);
	const left = new Map(holders.map((p) => [String(p.session), p.claim_left_ms]));
	for (const label of at(id).querySelectorAll("[data-claim]"))
		if (left.has(label.dataset.claim))
			label.textContent = `, claim with ${span(left.get(label.dataset.claim))} left`;
}

function drawLocks(page) {
	const search = argument("search");
	showLockPage("lock-rows", page.rows);
	/* A free lock is in no list, but it may have a history. */
	at("look-up").hidden = !/^\/ls\/[^/]+\/.*[^/]$/.test(search) || page.rows.length > 0;
	at("look-up").href = urlOf("lock", {path: search});
	if (!page.all_semaphores)
		return "Semaphores with waiters may be missing. Search for a path prefix, or use the master's page.";
	return pageNote(page, search !== "" ? "No lock in use matches."
		: argument("awaited") === "1" ? "Nobody waits for a lock." : "Nobody holds a lock.");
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
	session_ended: "an operator ended its session", revoked: "revoked", node_deleted: "the node was deleted",
	restored: "the cell was restored", timed_out: "its claim expired", died: "its process died"};

function whoCell(p) {
	return make("td", null, {}, linkTo("session", {id: p.session}, make("bdi", nameOf(p))), " ",
		make("bdi", whereOf(p), {class: "faint"}),
		...(p.path ? [", ", linkTo("lock", {path: full(p.path)}, p.path.split("/").pop())] : []));
}

const sinceCell = (p, now) => labelled("since", `${clock(p.since)}, for ${span((p.until ?? now) - p.since)}`);

function holderRow(p, now) {
	return make("tr", null, {}, whoCell(p), sinceCell(p, now), labelled("principal", p.principal ?? ""),
		make("td", p.claim ? `claim until about ${clock(now + p.claim_left_ms)}` : "holds it now", {class: "good-text"}));
}

function waiterRow(p, now) {
	return make("tr", null, {}, labelled("position", number(p.position)), whoCell(p), sinceCell(p, now),
		labelled("wants", `${p.mode}${p.claim ? ", as a claim" : ""}${p.probe ? ", or another lock" : p.standby ? ", as a standby" : ""}`),
		make("td", null, p.holds.length > 0 ? {"data-label": "holds"} : {}, ...heldLinks(p)));
}

function slotsNote(s) {
	const delayed = s.delayed > 0 ? `, ${number(s.delayed)} in lock-delay` : "";
	return s.kind === "shards" ? `Shard group: ${plural(s.holder_count, "shard", "shards")} held${delayed}.`
		: `Semaphore: ${plural(s.holder_count, "slot", "slots")} held${delayed}, ${number(s.waiter_count)} waiting.`;
}

function lockNote(lock) {
	const delay = lock.delayed && lock.holder_count === 0 ? " A holder failed or was revoked, so the lock passes on only after the delay." : "";
	return `Now: ${stateOf(lock)}; ${plural(lock.holder_count, "holder", "holders")}, ${number(lock.waiter_count)} waiting.${delay}`;
}

function drawLock({rows: [lock], slots}) {
	const first = Number(argument("after")) + 1;
	const numbered = (of) => (of?.waiters ?? []).map((p, i) => ({mode: "a slot", holds: [], ...p, position: first + i}));
	showPage("holders", [...slots?.holders ?? [], ...lock?.holders ?? []], holderRow);
	showPage("waiters", [...numbered(slots), ...numbered(lock)], waiterRow);
	return [slots && slotsNote(slots), lock && lockNote(lock)].filter(Boolean).join(" ") || "Free: nobody holds or awaits this lock.";
}

function drawHistory({holds, more}) {
	say("history-note", !holds ? "This port does not check who asks, so it withholds the earlier holds. Use the command, or set tls-web = yes."
		: more ? "These are the latest holds. The command shows all." : holds.length === 0 ? "The cell remembers no earlier hold." : "");
	showPage("holds", holds ?? [], (h, now) => make("tr", null, {}, whoCell(h), sinceCell(h, now), labelled("token", h.token),
		labelled("end", h.reason || ENDS[h.end] || h.end, ENDS[h.end] === "released" ? "" : "warn-text")));
}

function openLock() {
	const path = argument("path");
	at("lock-title").replaceChildren(...copyable(path));
	at("history-command").replaceChildren(...copyable(`chubby history ${quoted(path)}`));
	followList(drawLock);
	follow(urlOf("history.json", {path}), drawHistory, (error) => say("history-note", `There is no history: ${error}.`));
}
