/* Asks the replica every two seconds, and shows its answer. All that comes from the replica is put
 * into the page as text, never as markup. */
"use strict";

const EVERY_MS = 2000;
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

/* ---- who waits for whom -------------------------------------------------------------------- */

const SVG = "http://www.w3.org/2000/svg";
/* A picture is one column of rows, so that it fits a narrow window. */
const WIDTH = 330, BOX = 40, LABEL = 22, INDENT = 16, DEPTH_MAX = 6;
const QUEUE_DRAWN = 4, ROWS_MAX = 24, TREES_MAX = 12;

function svg(tag, attributes, ...children) {
	const element = document.createElementNS(SVG, tag);
	for (const [name, value] of Object.entries(attributes))
		element.setAttribute(name, value);
	element.append(...children);
	return element;
}

const ruler = document.createElement("canvas").getContext("2d");
ruler.font = "13px system-ui, sans-serif";

/* Returns a line of at most that width. A long text loses its middle; a tooltip has all of it. */
function line(text, x, y, width, kind = "") {
	const letters = [...plain(text)];
	let shown = letters.join("");
	for (let half = Math.min(40, letters.length >> 1); half > 1 && ruler.measureText(shown).width > width; half--)
		shown = `${letters.slice(0, half).join("")}…${letters.slice(-half).join("")}`;
	return svg("text", {x, y, class: kind}, shown, svg("title", {}, letters.join("")));
}

function box(p, x, y, right, dead) {
	return svg("g", {class: dead ? "dead" : ""}, svg("rect", {x, y, width: right - x, height: BOX, rx: 6}),
		line(client(p), x + 8, y + 17, right - x - 16),
		line(`session ${p.session}`, x + 8, y + 33, right - x - 16, "lock"));
}

/* Returns an arrow along the path `d`, with its tip at x, y. */
function arrow(d, x, y, direction, kind) {
	const head = {down: "-5 -8h10", up: "-5 8h10", left: "8 -5v10"}[direction];
	return svg("g", {class: kind}, svg("path", {d}), svg("path", {class: "head", d: `M${x} ${y}l${head}z`}));
}

const who = (p) => `${client(p)} (session ${p.session})`;

/* Returns a picture with its caption, and with the same in sentences. */
function figure(kind, caption, height, parts, sentences) {
	return make("figure", null, {class: kind}, caption,
		svg("svg", {viewBox: `0 0 ${WIDTH} ${height}`, role: "img",
			"aria-label": "A graph of waiting sessions. The same follows in words."}, ...parts),
		make("details", null, {}, make("summary", "In words"),
			make("ul", null, {}, ...sentences.map((text) => make("li", text)))));
}

function waitSentence(from, {path, queued}, to) {
	return path === undefined ? `${who(from)} waits for its command, ${to}.`
		: `${who(from)} waits for ${path}, ${queued ? "in the queue behind" : "held by"} ${to}.`;
}

/* Draws a circle from the top down. The last arrow leads back to the first session. */
function drawCircle({length, links}) {
	const STEP = BOX + 32, RIGHT = WIDTH - 24, X = 20, parts = [], sentences = [], more = length - links.length;
	links.forEach((p, i) => {
		const y = 2 + i * STEP, last = i === length - 1, next = links[last ? 0 : i + 1];
		const label = p.path === undefined ? "waits for its command" : `${p.queued ? "is queued for" : "waits for"} ${p.path}`;
		parts.push(box(p, 2, y, RIGHT, true), line(label, X + 12, y + BOX + 19, RIGHT - X - 12));
		if (!last)
			parts.push(arrow(`M${X} ${y + BOX}V${y + STEP - 7}`, X, y + STEP - 1, "down", "dead"));
		sentences.push(waitSentence(p, p, next ? who(next) : "the next session"));
	});
	const end = 2 + links.length * STEP, bottom = more > 0 ? end + 30 : end - 2;
	if (more > 0) {
		parts.push(line(`${plural(more, "session", "sessions")} more`, 8, end + 15, RIGHT, "lock"));
		sentences.push(`The cycle goes on with ${plural(more, "session", "sessions")}.`);
	}
	parts.push(arrow(`M${X} ${more > 0 ? end + 20 : end - 32}V${bottom}H${WIDTH - 4}V${2 + BOX / 2}H${RIGHT + 7}`,
		RIGHT + 1, 2 + BOX / 2, "left", "dead"));
	return figure("circle", make("figcaption", `Deadlock of ${number(length)} sessions, `, {}, make("span", "", {class: "age"})),
		bottom + 4, parts, sentences);
}

/* Returns the parties for which a waiter waits first of all: the holders, or else the first waiter
 * whose mode conflicts with its own. The rules are those of daemon/cell/circles.c. */
function blockers(l, position) {
	const w = l.waiters[position], conflicts = (mode) => mode === "exclusive" || w.mode === "exclusive";
	if (w.probe || w.second)
		return [];
	if (l.holders.length > 0 && conflicts(l.mode))
		return l.holders;
	return l.waiters.slice(0, position).filter((p) => !p.probe && conflicts(p.mode)).slice(0, 1);
}

/* Returns the sessions, each with the queues of those that wait for it. The waits of the circles
 * are left out, because they have pictures of their own. */
function waitGraph({locks, circles, sessions}) {
	const nodes = new Map(), known = new Map(sessions.map((p) => [p.session, p])), drawn = new Set();
	const node = (p) => nodes.get(p.session) || nodes.set(p.session, {p, queues: new Map()}).get(p.session);
	const join = (from, to, key, queue) => {
		const queues = node(to).queues;
		if (!queues.has(key))
			queues.set(key, {...queue, waiters: new Set()});
		queues.get(key).waiters.add(node(from));
		node(from).waits = true;
	};
	for (const p of circles.flatMap((c) => c.links)) {
		node(p).dead = true;
		drawn.add(`${p.session} ${p.path}`);
	}
	for (const l of locks)
		l.waiters.forEach((w, i) => {
			for (const p of drawn.has(`${w.session} ${l.path}`) ? [] : blockers(l, i)) {
				const queued = !l.holders.includes(p);
				join(w, p, `${queued} ${l.path}`, {path: l.path, queued, more: queued ? 0 : l.waiter_count - l.waiters.length});
			}
		});
	/* A session around a waiter matters only if somebody waits for it, or for one further out. */
	for (const w of locks.flatMap((l) => l.waiters).filter((p) => nodes.has(p.session))) {
		const chain = [w, ...w.within.map((id) => known.get(id) || {session: id})];
		while (chain.length > 1 && !nodes.has(chain.at(-1).session))
			chain.pop();
		for (let i = 1; i < chain.length; i++)
			if (!drawn.has(`${chain[i].session} undefined`))
				join(chain[i], chain[i - 1], "within", {more: 0});
	}
	return [...nodes.values()].filter((n) => n.queues.size > 0);
}

/* Adds the row of a session to a tree, and below it the rows of those that wait for it. */
function addRows(tree, n, depth, seen) {
	const own = tree.rows.push({p: n.p, dead: n.dead, depth}) - 1, note = (text) => tree.rows.push({text, depth: depth + 1});
	if (n.queues.size === 0)
		return;
	if (seen.has(n) || depth === DEPTH_MAX || (n.dead && depth > 0)) {
		note("its waiters are drawn elsewhere");
		return;
	}
	seen.add(n);
	for (const q of n.queues.values()) {
		if (tree.rows.length >= ROWS_MAX) {
			note("and the waiters for more locks");
			return;
		}
		note(q.path === undefined ? "is the command of" : `${q.queued ? "is ahead for" : "holds"} ${q.path}`);
		let more = q.more;
		[...q.waiters].forEach((w, i) => {
			if (tree.rows.length > ROWS_MAX || (i >= QUEUE_DRAWN && w.queues.size === 0)) {
				more++;
				return;
			}
			tree.arrows.push([tree.rows.length, own]);
			tree.sentences.push(waitSentence(w.p, q, who(n.p)));
			addRows(tree, w, depth + 1, seen);
		});
		if (more > 0) {
			note(`and ${number(more)} more`);
			tree.sentences.push(`${number(more)} more wait for ${q.path ?? who(n.p)}.`);
		}
	}
}

/* Returns the graph as trees. Those behind a deadlock come first. */
function waitTrees(board) {
	const seen = new Set(), trees = [], rank = (n) => n.dead ? 0 : n.waits ? 2 : 1;
	for (const n of waitGraph(board).sort((a, b) => rank(a) - rank(b))) {
		if (seen.has(n))
			continue;
		trees.push({rows: [], arrows: [], sentences: [], dead: Boolean(n.dead)});
		addRows(trees.at(-1), n, 0, seen);
	}
	return trees;
}

function drawTree({rows, arrows, sentences, dead}) {
	const left = (row) => 2 + row.depth * INDENT, tops = [], parts = [];
	let y = 2;
	for (const row of rows) {
		tops.push(y);
		parts.push(row.p ? box(row.p, left(row), y, WIDTH - 2, row.dead)
			: line(row.text, left(row) + 4, y + 14, WIDTH - left(row) - 6, "lock"));
		y += row.p ? BOX + 5 : LABEL;
	}
	for (const [from, to] of arrows) {
		const x = left(rows[to]) + 8, tip = tops[to] + BOX + 1;
		parts.push(arrow(`M${left(rows[from])} ${tops[from] + BOX / 2}H${x}V${tip + 6}`, x, tip, "up", ""));
	}
	return figure("tree", make("figcaption", dead ? "Waiting behind a deadlock" : "Waiting"), y, parts, sentences);
}

function waitsVerdict({circles, circle_count: count, searched_all: whole}) {
	if (count === 0)
		return whole ? "There is no deadlock." : "";
	if (count > 1 || circles[0].length > 5)
		return `${plural(count, "deadlock", "deadlocks")}: the sessions in a cycle wait for each other until one gives up.`;
	const ids = circles[0].links.map((p) => p.session).sort((a, b) => a - b);
	return `Sessions ${ids.join(", ")} wait for each other: none of them will get its lock until one gives up.`;
}

/* Returns sentences about all that the pictures leave out. */
function waitsLeftOut(b, trees) {
	const awaited = b.locks.filter((l) => l.waiter_count > 0), parts = [];
	if (b.circle_count > b.circles.length)
		parts.push(`${b.circles.length} of ${number(b.circle_count)} deadlocks are drawn.`);
	if (trees.length > TREES_MAX || b.awaited_count > awaited.length
		|| awaited.some((l) => l.holder_count > l.holders.length || l.waiter_count > l.waiters.length))
		parts.push(`Only a part of the waits for ${b.searched_all ? "" : "at least "}${plural(b.awaited_count, "lock", "locks")} is drawn.`);
	if (!b.searched_all)
		parts.push("Too many clients wait to search them all: a deadlock may be missing.");
	return parts.length > 0 ? `${parts.join(" ")} See “chubby deadlocks” and “chubby locks --graph”.` : "";
}

function showWaits({board, now}) {
	at("knot").hidden = !board || board.awaited_count === 0;
	at("deadlocks").hidden = !board || board.circle_count === 0;
	if (!board)
		return;
	const trees = waitTrees(board);
	at("deadlocks").firstChild.textContent = `${plural(board.circle_count, "deadlock", "deadlocks")} among the clients`;
	at("knot-verdict").textContent = waitsVerdict(board);
	at("knot-verdict").className = board.circle_count > 0 ? "bad-text" : "";
	at("knot-part").textContent = waitsLeftOut(board, trees);
	show("circles", board.circles, (circles) => circles.map(drawCircle));
	at("circles").querySelectorAll(".age").forEach((age, i) => {
		age.textContent = `for ${span(now - board.circles[i].since)}`;
	});
	show("trees", trees.slice(0, TREES_MAX), (shown) => shown.map(drawTree));
}

/* ---- locks and sessions -------------------------------------------------------------------- */

const client = (p) => [p.host, p.pid ? `pid ${p.pid}` : "", p.command].filter(Boolean).join(" ") || "unknown client";

function party(p, now) {
	const item = make("li", null, {}, make("bdi", client(p)),
		make("span", ` session ${p.session}, for ${span(now - p.since)}`, {class: "faint"}));
	if (p.owner)
		item.prepend(make("bdi", p.owner), ": ");
	if (p.probe)
		item.append(make("span", ", or for another lock", {class: "faint"}));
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
	showWaits(s);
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
