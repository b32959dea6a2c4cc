/* Asks the replica every two seconds, and shows its answer. All that comes from the replica is put
 * into the page as text, never as markup. */
"use strict";

const EVERY_MS = 2000;
const SVG = "http://www.w3.org/2000/svg";
const GRAPH_MAX = 40;
const shownBefore = new Map();
let latest = null;

const at = (id) => document.getElementById(id);

/* Shows characters by their number if they are invisible or change the direction of writing. */
function plain(text) {
	return String(text).replace(/[\u0000-\u001f\u007f-\u009f\u200b-\u200f\u2028-\u202e\u2060-\u2069\ufeff]/g,
		(c) => `\\u${c.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

function make(tag, text, attributes = {}, ...children) {
	const element = document.createElement(tag);
	if (text !== null)
		element.textContent = plain(text);
	for (const [name, value] of Object.entries(attributes))
		element.setAttribute(name, value);
	element.append(...children);
	return element;
}

/* Rebuilds a part of the page only if its data changed: a reader's place and selection stay. */
function show(id, data, build) {
	const key = JSON.stringify(data);
	if (shownBefore.get(id) === key)
		return;
	shownBefore.set(id, key);
	at(id).replaceChildren(...build(data));
}

const number = (n) => Number(n).toLocaleString("en");
const plural = (n, one, many) => `${number(n)} ${n === 1 ? one : many}`;

function span(ms) {
	const s = Math.max(0, Math.round(ms / 1000));
	if (s < 120)
		return `${s} s`;
	if (s < 7200)
		return `${Math.round(s / 60)} min`;
	return s < 172800 ? `${Math.round(s / 3600)} h` : `${Math.round(s / 86400)} days`;
}

const clock = (ms) => new Date(ms).toLocaleString("sv");

/* ---- the cell at a glance ------------------------------------------------------------------ */

function verdict(s) {
	const voters = s.replicas.filter((r) => r.voting);
	const down = voters.filter((r) => !r.takes_part).map((r) => r.id);
	const missing = down.length === 0 ? ""
		: ` Replica${down.length > 1 ? "s" : ""} ${down.join(", ")} ${down.length > 1 ? "take" : "takes"} no part.`;
	if (s.age_ms > 5000)
		return ["bad", `This replica hangs: its loop has not turned for ${span(s.age_ms)}.`];
	if (s.master === 0)
		return ["bad", `No master is known to this replica: it can grant nothing.${missing}`];
	if (!s.healthy)
		return ["bad", `This replica takes no part. Replica ${s.master} is master.`];
	if (s.tolerates === 0 && voters.length > 2)
		return ["bad", `The cell works, but if one more replica fails it stops.${missing}`];
	if (s.tolerates === 0)
		return ["warn", "The cell works, and no replica may fail."];
	return [down.length > 0 ? "warn" : "good",
		`The cell works. ${s.tolerates} more may fail.${missing}`];
}

function figures(s) {
	return [["Master", s.master === 0 ? "none" : `replica ${s.master}`], ["May still fail", s.tolerates],
		["Locks held", number(s.locks_held)], ["Waiting", number(s.lock_waiters)],
		["Sessions", number(s.session_count)], ["Files", number(s.nodes)]];
}

/* How many entries may be under way at a time: a replica that lacks no more is not behind. */
const UNDER_WAY = 32;

function replicaRow([r, own, master]) {
	const silent = !own && r.state === "unknown";
	const state = r.id === master ? "master" : silent ? "silent" : r.state;
	const mark = r.takes_part ? "good-text" : "bad-text";
	const heard = r.silent_ms < 0 ? "never" : r.silent_ms < 2000 ? "now" : `${span(r.silent_ms)} ago`;
	const cell = make("td", null, {}, make("span", `${r.takes_part ? "●" : "✕"} ${state}`, {class: mark}));
	if (!r.voting)
		cell.append(make("span", " without a vote", {class: "faint"}));
	if (r.trouble)
		cell.append(make("div", r.trouble, {class: "warn-text"}));
	return make("tr", null, {}, make("td", `${r.id}${own ? " (this one)" : ""}`, {"data-label": "replica"}), cell,
		make("td", r.address),
		make("td", silent ? "not known" : r.lag <= UNDER_WAY ? "no" : plural(r.lag, "entry", "entries"), {"data-label": "behind"}),
		make("td", own ? "" : heard, own ? {} : {"data-label": "heard of"}),
		make("td", r.version, {"data-label": "version"}));
}

/* ---- the waits-for graph ------------------------------------------------------------------- */

/* Returns the waits-for graph: sessions that wait while others wait for them, and the sessions
 * directly before and behind them. */
function waitsForGraph(locks) {
	const edges = [], names = new Map();
	for (const l of locks)
		for (const w of l.waiters)
			for (const h of l.holders) {
				if (w.session === h.session)
					continue;
				edges.push({from: w.session, to: h.session, path: l.path});
				names.set(w.session, w).set(h.session, h);
			}
	const waits = new Set(edges.map((e) => e.from)), awaited = new Set(edges.map((e) => e.to));
	const middle = new Set([...waits].filter((id) => awaited.has(id)));
	const kept = edges.filter((e) => middle.has(e.from) || middle.has(e.to)).slice(0, 4 * GRAPH_MAX);
	return {edges: kept, names};
}

/* Returns the sessions on a cycle: they wait for ever. */
function deadlocked(edges) {
	const next = new Map(), dead = new Set();
	for (const e of edges)
		next.set(e.from, [...(next.get(e.from) || []), e.to]);
	for (const start of next.keys()) {
		const seen = new Set(), open = [...next.get(start)];
		while (open.length > 0) {
			const id = open.pop();
			if (seen.has(id))
				continue;
			seen.add(id);
			open.push(...(next.get(id) || []));
		}
		if (seen.has(start))
			dead.add(start);
	}
	return dead;
}

/* Returns how many sessions wait in a row before each one; a cycle ends where it began. */
function columns(edges) {
	const column = new Map();
	for (const e of edges)
		column.set(e.from, 0).set(e.to, 0);
	for (let round = 0; round < Math.min(column.size, 12); round++)
		for (const e of edges)
			if (column.get(e.to) <= column.get(e.from) && column.get(e.from) < column.size - 1)
				column.set(e.to, column.get(e.from) + 1);
	return column;
}

function svg(tag, attributes, text) {
	const element = document.createElementNS(SVG, tag);
	for (const [name, value] of Object.entries(attributes))
		element.setAttribute(name, value);
	if (text !== undefined)
		element.textContent = plain(text);
	return element;
}

const cut = (text, most) => text.length > most ? `${text.slice(0, most - 1)}…` : text;

/* Draws the graph from the top down: a waiting session is above the one that it waits for; on a
 * cycle an arrow leads back up. */
function draw({edges, names}) {
	const WIDE = 215, HIGH = 44, GAP_X = 60, GAP_Y = 46, LEFT = 10;
	const column = columns(edges), dead = deadlocked(edges), taken = new Map(), places = new Map();
	for (const id of [...column.keys()].slice(0, GRAPH_MAX)) {
		const level = column.get(id), beside = taken.get(level) || 0;
		taken.set(level, beside + 1);
		places.set(id, {x: LEFT + beside * (WIDE + GAP_X), y: 10 + level * (HIGH + GAP_Y)});
	}
	const all = [...places.values()], right = Math.max(...all.map((p) => p.x)) + WIDE;
	const width = right + 130, height = Math.max(...all.map((p) => p.y)) + HIGH + 12;
	const picture = svg("svg", {width, height, viewBox: `0 0 ${width} ${height}`, role: "img"});
	let outside = right + 14;
	picture.append(svg("title", {}, "Arrows lead from who waits to who holds the lock"));
	for (const e of edges) {
		const a = places.get(e.from), b = places.get(e.to);
		if (!a || !b)
			continue;
		const down = b.y > a.y, middle = (p) => p.x + WIDE / 2;
		const tip = down ? {x: middle(b), y: b.y} : {x: b.x + WIDE, y: b.y + HIGH / 2};
		const line = down ? `M${middle(a)} ${a.y + HIGH}L${tip.x} ${tip.y - 8}`
			: `M${a.x + WIDE} ${a.y + HIGH / 2}H${outside}V${tip.y}H${tip.x + 8}`;
		const label = svg("text", {class: "lock", x: down ? (middle(a) + middle(b)) / 2 + 8 : outside + 5,
			y: (down ? (a.y + HIGH + b.y) / 2 : (a.y + b.y + HIGH) / 2) + 4}, cut(plain(e.path), down ? 22 : 14));
		label.append(svg("title", {}, e.path));
		picture.append(svg("path", {d: line, class: dead.has(e.from) && dead.has(e.to) ? "dead" : ""}),
			svg("path", {class: "head", d: `M${tip.x} ${tip.y}l${down ? "-5 -9h10z" : "9 -5v10z"}`}), label);
		outside += down ? 0 : 8;
	}
	for (const [id, p] of places) {
		const group = svg("g", {class: dead.has(id) ? "dead" : ""});
		const inside = svg("svg", {x: p.x + 10, y: p.y, width: WIDE - 16, height: HIGH});
		inside.append(svg("text", {x: 0, y: 18}, `session ${id}`),
			svg("text", {x: 0, y: 35, class: "lock"}, client(names.get(id))));
		group.append(svg("rect", {x: p.x, y: p.y, width: WIDE, height: HIGH, rx: 6}), inside);
		picture.append(group);
	}
	return [picture];
}

function graphVerdict(edges) {
	const dead = [...deadlocked(edges)].sort((a, b) => a - b);
	if (dead.length > 0)
		return `Sessions ${dead.join(", ")} wait for each other: none of them will get its lock until one gives up.`;
	return "Each arrow leads from who waits to who holds the lock.";
}

/* ---- locks and sessions -------------------------------------------------------------------- */

const client = (p) => [p.host, p.pid ? `pid ${p.pid}` : "", p.command].filter(Boolean).join(" ") || "unknown client";

function party(p, now) {
	const item = make("li", null, {}, make("bdi", client(p)),
		make("span", ` session ${p.session}, for ${span(now - p.since)}`, {class: "faint"}));
	if (p.owner)
		item.prepend(make("bdi", p.owner), ": ");
	if (p.holds && p.holds.length > 0)
		item.append(make("span", `, holds ${p.holds.join(", ")}`, {class: "warn-text"}));
	return item;
}

function parties(label, list, count, now) {
	const cell = make("td", null, {});
	if (count === 0)
		return cell;
	cell.dataset.label = label;
	cell.append(make("ul", null, {}, ...list.map((p) => party(p, now))));
	if (count > list.length)
		cell.append(make("span", `and ${number(count - list.length)} more`, {class: "faint"}));
	return cell;
}

function lockRow(l, now) {
	const about = l.holder_count > 0 ? `${l.mode}, token ${l.token}` : l.delayed ? "in lock-delay" : "free";
	return make("tr", null, {}, make("td", null, {}, make("bdi", l.path), make("div", about, {class: "faint"})),
		parties("held by", l.holders, l.holder_count, now), parties("awaited by", l.waiters, l.waiter_count, now));
}

function showLocks() {
	const s = latest, locks = s.board ? s.board.locks : [];
	const wanted = at("filter").value.trim().toLowerCase();
	const found = wanted === "" ? locks : locks.filter((l) => JSON.stringify(l).toLowerCase().includes(wanted));
	const all = Math.max(s.locks_held, locks.length);
	at("locks-count").textContent = !s.board ? "The replica gathers them…"
		: all > locks.length ? `${number(found.length)} of the first ${number(locks.length)}; ${number(all)} are held. Those that somebody waits for come first.`
		: wanted !== "" ? `${number(found.length)} of ${number(locks.length)}` : locks.length === 0 ? "Nobody holds a lock." : plural(locks.length, "lock", "locks");
	/* Updates the times every 15 seconds only, so that rows stay as they are meanwhile. */
	show("lock-rows", [found, Math.floor(s.now / 15000)], () => found.map((l) => lockRow(l, s.now)));
}

function sessionRow(p) {
	const cells = [["", p.session], ["", client(p)], ["principal", p.principal], ["locks", p.lock_count], ["since", clock(p.since)]];
	return make("tr", null, {}, ...cells.map(([label, text]) => make("td", null, label && text !== "" ? {"data-label": label} : {},
		...(text === "" ? [] : [make("bdi", text)]))));
}

/* ---- all of it ----------------------------------------------------------------------------- */

function render(s) {
	const [mood, sentence] = verdict(s);
	latest = s;
	document.title = `${mood === "good" ? "" : mood === "warn" ? "⚠ " : "✕ "}${plain(s.cell)}/${s.replica} chubby`;
	at("title").textContent = `Cell ${plain(s.cell)}, as replica ${s.replica} sees it`;
	if (at("verdict").textContent !== sentence)
		at("verdict").textContent = sentence;
	at("verdict").className = mood;
	at("trouble").hidden = s.trouble === "";
	at("trouble").textContent = plain(s.trouble);
	show("figures", figures(s), (rows) => rows.map(([name, value]) =>
		make("div", null, {}, make("dt", name), make("dd", value))));
	show("replicas", s.replicas.map((r) => [r, r.id === s.replica, s.master]), (rows) => rows.map(replicaRow));
	const graph = waitsForGraph(s.board ? s.board.locks : []);
	at("knot").hidden = graph.edges.length === 0;
	if (graph.edges.length > 0) {
		at("knot-verdict").textContent = graphVerdict(graph.edges);
		at("knot-verdict").className = deadlocked(graph.edges).size > 0 ? "bad-text" : "";
		show("graph", graph.edges, () => draw(graph));
	}
	showLocks();
	show("events", s.events, (events) => events.map((e) => make("li", null, {},
		make("time", clock(e.at), {datetime: new Date(e.at).toISOString()}), make("span", e.text))));
	const sessions = s.board ? s.board.sessions : [];
	at("sessions-count").textContent = s.session_count > sessions.length && s.board
		? `The first ${number(sessions.length)} of ${number(s.session_count)}.` : "";
	show("session-rows", sessions, (rows) => rows.map(sessionRow));
	at("freshness").textContent = `As of ${clock(s.now)}, revision ${number(s.revision)}, version ${plain(s.version)}.`;
}

async function ask() {
	let wait = EVERY_MS;
	try {
		const answer = await fetch("status.json", {cache: "no-store", signal: AbortSignal.timeout(5000)});
		if (!answer.ok)
			throw new Error(await answer.text());
		render(await answer.json());
		wait = latest.board ? EVERY_MS : EVERY_MS / 10;
	} catch (error) {
		at("verdict").className = "bad";
		at("verdict").textContent = latest
			? `This replica does not answer since ${clock(latest.now)}; what follows is older.`
			: `This replica does not answer: ${plain(error.message)}`;
	}
	setTimeout(ask, wait);
}

at("filter").addEventListener("input", () => latest && showLocks());
ask();
