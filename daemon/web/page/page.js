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
	/* showClaimTimes() updates the remaining times in place. */
	const key = JSON.stringify(data, (name, value) => name === "claim_left_ms" ? undefined : value);
	if (shownBefore.get(id) === key)
		return;
	shownBefore.set(id, key);
	at(id).replaceChildren(...build(data));
}

const number = (n) => Number(n).toLocaleString("en");
const plural = (n, one, many) => `${number(n)} ${n === 1 ? one : many}`;

function byteSize(bytes) {
	const power = bytes >= 2 ** 30 ? 3 : bytes >= 2 ** 20 ? 2 : 1;
	return `${(bytes / 1024 ** power).toFixed(1)} ${["KiB", "MiB", "GiB"][power - 1]}`;
}

function span(ms) {
	const s = Math.max(0, Math.round(ms / 1000));
	if (s < 120)
		return `${s} s`;
	if (s < 7200)
		return `${Math.round(s / 60)} min`;
	return s < 172800 ? `${Math.round(s / 3600)} h` : `${Math.round(s / 86400)} days`;
}

const clock = (ms) => new Date(ms).toLocaleString("sv");

const nameOf = (p) => p.owner || p.command || p.host || "unknown client";
const whereOf = (p) => [p.host, p.pid ? `pid ${p.pid}` : "", p.owner ? p.command : ""].filter(Boolean).join(" ");
const pathOf = (p) => p.path === undefined ? undefined : p.full_path ?? "a deleted lock";

/* Returns a text as one word of a shell. Invisible characters are written as their bytes. */
function quoted(text) {
	if (/^[\w./-]+$/.test(text))
		return text;
	if (plain(text) === text)
		return `'${text.replaceAll("'", "'\\''")}'`;
	return `$'${[...new TextEncoder().encode(text)].map((b) => /[\w./-]/.test(String.fromCharCode(b))
		? String.fromCharCode(b) : `\\x${b.toString(16).padStart(2, "0")}`).join("")}'`;
}

function button(text, action, attributes = {}) {
	const element = make("button", text, {type: "button", ...attributes});
	element.addEventListener("click", (event) => {
		event.stopPropagation();
		action(element);
	});
	return element;
}

/* Returns a text with a button that copies it. Plain HTTP has no navigator.clipboard. */
function copyable(text) {
	return [make("code", text), " ", button("copy", (element) => {
		document.addEventListener("copy", (event) => {
			event.clipboardData.setData("text/plain", text);
			event.preventDefault();
		}, {once: true});
		element.textContent = document.execCommand("copy") ? "copied" : "not copied";
		setTimeout(() => element.textContent = "copy", 1500);
	}, {class: "copy"})];
}

/* ---- the cell at a glance ------------------------------------------------------------------ */

function verdict(s) {
	const voters = s.replicas.filter((r) => r.voting);
	const down = voters.filter((r) => !r.takes_part).map((r) => r.id);
	const missing = down.length === 0 ? ""
		: ` Replica${down.length > 1 ? "s" : ""} ${down.join(", ")} ${down.length > 1 ? "take" : "takes"} no part.`;
	if (s.age_ms > 5000)
		return ["bad", `This replica hangs: its loop has not turned for ${span(s.age_ms)}.`];
	/* A replica without a quorum may only be partitioned from a cell that works. */
	if (s.stall && (s.stall.cause !== "no_quorum" || s.master !== 0))
		return ["bad", `The cell is not committing (for ${span(s.stall.lasted_ms)}): ${s.stall.message}.`];
	if (s.master === 0)
		return ["bad", `No master is known to this replica: it can grant nothing.${missing}`];
	if (!s.healthy)
		return ["bad", `This replica takes no part. Replica ${s.master} is master.`];
	if (s.tolerates === 0 && voters.length > 2)
		return ["bad", `The cell works, but if one more replica fails it stops.${missing}`];
	const percent = s.capacity_bytes > 0 ? 100 * s.usage_bytes / s.capacity_bytes : 0;
	if (percent >= 99)
		return ["bad", `The cell is full: locks work, but new data is refused.${missing}`];
	if (percent >= 80)
		return ["warn", `The cell works, but ${Math.round(percent)}% of its capacity is used.${missing}`];
	const disks = s.replicas.filter((r) => r.disk !== "ok").map((r) => `a ${r.disk} disk at replica ${r.id}`);
	if (disks.length > 0)
		return ["warn", `The cell works, but has ${disks.join(", ")}.${missing}`];
	if (s.tolerates === 0)
		return ["warn", "The cell works, and no replica may fail."];
	return [down.length > 0 ? "warn" : "good",
		`The cell works. ${s.tolerates} more may fail.${missing}`];
}

function figures(s) {
	return [["Master", s.master === 0 ? "none" : `replica ${s.master}`], ["May still fail", s.tolerates],
		["Locks held", number(s.locks_held)], ["Waiting", number(s.lock_waiters)],
		["Sessions", number(s.session_count)], ["Files", number(s.nodes - s.znodes)],
		["Space used", byteSize(s.usage_bytes)], ["Capacity", s.capacity_bytes > 0 ? byteSize(s.capacity_bytes) : "no limit"],
		...(s.claim_count > 0 ? [["Claims", number(s.claim_count)]] : []),
		...(s.znodes > 0 ? [["Znodes", number(s.znodes)], ["ZooKeeper clients", number(s.guests)]] : [])];
}

/* The threshold of the alert ChubbyCertificateEnds. */
const CERTIFICATE_WARNING_S = 7 * 86400;

/* These two return a name, a value, a detail and the class of the value. */
function certificateCard(port, left, now) {
	return [`Certificate of this replica's ${port} port`,
		left > 0 ? `expires in ${span(left * 1000)}` : `expired ${span(-left * 1000)} ago`,
		`on ${clock(now + left * 1000).split(" ")[0]}`,
		left <= 0 ? "bad-text" : left < CERTIFICATE_WARNING_S ? "warn-text" : ""];
}

function backupCard({backup: b, now}) {
	const name = "Last scheduled backup of this replica";
	if (!b)
		return [name, "not configured", "“chubby doctor” checks all replicas", ""];
	const overdue = b.at > 0 && now - b.at > 2 * b.every_s * 1000 + 60000;
	const trouble = b.failing ? "; the latest attempt failed" : overdue ? "; overdue" : "";
	return [name, (b.at > 0 ? `${span(now - b.at)} ago` : "none yet") + trouble,
		`${b.at > 0 ? `${clock(b.at)}, ${byteSize(b.bytes)}, ` : ""}every ${span(b.every_s * 1000)}`,
		trouble ? "bad-text" : ""];
}

function showUpkeep(s) {
	const certificates = !s.certificates ? [["Certificates", "none", "TLS is off", ""]]
		: ["client", "peer"].map((port) =>
			certificateCard(port, s.certificates[`${port}_left_s`], s.now));
	show("upkeep", [...certificates, backupCard(s)], (cards) =>
		cards.map(([name, value, detail, mood]) => make("div", null, {}, make("dt", name),
			make("dd", value, {class: mood}), make("dd", detail, {class: "faint"}))));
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
	if (r.disk !== "ok")
		cell.append(make("div", r.disk === "hung" ? "hung disk" : `slow disk: ${number(r.disk_write_ms)} ms per write`,
			{class: "warn-text"}));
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
		line(nameOf(p), x + 8, y + 17, right - x - 16),
		line(whereOf(p) || `session ${p.session}`, x + 8, y + 33, right - x - 16, "lock"));
}

/* Returns an arrow along the path `d`, with its tip at x, y. */
function arrow(d, x, y, direction, kind) {
	const head = {down: "-5 -8h10", up: "-5 8h10", left: "8 -5v10"}[direction];
	return svg("g", {class: kind}, svg("path", {d}), svg("path", {class: "head", d: `M${x} ${y}l${head}z`}));
}

const who = (p) => `${nameOf(p)} (${whereOf(p) || `session ${p.session}`})`;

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
	links.map((p) => ({...p, path: pathOf(p)})).forEach((p, i) => {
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
	const drawn = figure("circle", make("figcaption", `Deadlock of ${number(length)} sessions, `, {}, make("span", "", {class: "age"})),
		bottom + 4, parts, sentences);
	drawn.append(make("p", `To end it, stop one of these programs, or end the session of ${who(links[0])}:`),
		make("p", null, {}, ...copyable(`chubby session end ${links[0].session}`)));
	return drawn;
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
	/* The standbys and waiters of recipes are in their rows. */
	for (const l of locks.filter((lock) => !lock.in_recipe))
		l.waiters.forEach((w, i) => {
			for (const p of drawn.has(`${w.session} ${l.path}`) ? [] : blockers(l, i)) {
				const queued = !l.holders.includes(p);
				join(w, p, `${queued} ${l.path}`, {path: l.full_path, queued, more: queued ? 0 : l.waiter_count - l.waiters.length});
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

function waitsVerdict({circles, circle_count: count}) {
	if (count === 0)
		return "";
	if (count > 1 || circles.length === 0 || circles[0].length > 6)
		return `${plural(count, "deadlock", "deadlocks")}: the programs in a cycle wait for each other until one gives up.`;
	/* A program is named by its outermost session: that is the one that another waits for. */
	const links = circles[0].links, programs = links.filter((p, i) => links.at(i - 1).path !== undefined);
	const names = programs.map(nameOf), list = new Intl.ListFormat("en");
	return plain(`${list.format(new Set(names).size === names.length ? names : programs.map(who))} wait for each other, at `
		+ `${list.format(new Set(links.map(pathOf).filter(Boolean)))}. None gets its lock until one gives up.`);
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
	at("knot").hidden = !board || (board.circle_count === 0 && board.searched_all);
	at("deadlocks").hidden = !board || board.circle_count === 0;
	if (!board)
		return;
	const trees = waitTrees(board);
	at("waits").hidden = trees.length === 0 && board.circle_count <= board.circles.length && board.searched_all;
	at("deadlocks").firstChild.textContent = `${plural(board.circle_count, "deadlock", "deadlocks")} among the clients`;
	show("knot-verdict", waitsVerdict(board) || "Too many clients wait to search them all for deadlocks.", (text) => [text]);
	at("knot-verdict").className = board.circle_count > 0 ? "bad-text" : "";
	at("knot-part").textContent = waitsLeftOut(board, trees);
	show("circles", board.circles, (circles) => circles.map(drawCircle));
	at("circles").querySelectorAll(".age").forEach((age, i) => {
		age.textContent = `for ${span(now - board.circles[i].since)}`;
	});
	show("trees", trees.slice(0, TREES_MAX), (shown) => shown.map(drawTree));
}

/* ---- load and latency ---------------------------------------------------------------------- */

const rounded = (n) => n.toLocaleString("en", {maximumSignificantDigits: n < 100 ? 2 : 3});
const perSecond = (n) => `${rounded(n)}/s`;
const latency = (us) => us < 1e6 ? `${rounded(us / 1000)} ms` : `${rounded(us / 1e6)} s`;

/* `value` and `tail` return a number for a point, or undefined if nothing was measured. */
const TRENDS = [
	{name: "Requests", format: perSecond, value: (p) => 1000 * p.requests / p.length_ms},
	{name: "Commit latency", format: latency,
		value: (p) => p.commit?.mean_us, tail: (p) => p.commit?.p99_us},
	{name: "Writes applied", format: perSecond, value: (p) => 1000 * p.entries / p.length_ms},
	{name: "Disk sync latency", format: latency,
		value: (p) => p.log_sync?.mean_us, tail: (p) => p.log_sync?.p99_us},
];

/* Draws each interval as a step, from zero up to the peak. Unmeasured intervals leave gaps. */
function drawTrend({name, format, value, tail = () => undefined}, points) {
	const reach = points.length > 0 ? points[0].age_ms + points[0].length_ms : 0;
	const minutes = Math.min(10, Math.max(1, Math.ceil(reach / 60000)));
	const peak = Math.max(0, ...points.flatMap((p) => [value(p) ?? 0, tail(p) ?? 0]));
	const x = (age) => (100 - age / (600 * minutes)).toFixed(2);
	const y = (n) => (98 - 90 * n / (peak || 1)).toFixed(2);
	const steps = (read) => points.map((p, i) => read(p) === undefined ? ""
		: (i > 0 && read(points[i - 1]) !== undefined ? "V" : `M${x(p.age_ms + p.length_ms)} `)
			+ `${y(read(p))}H${x(p.age_ms)}`).join("");
	const last = points.map(value).at(-1), top = peak > 0 ? `peak ${format(peak)}` : "";
	return make("figure", null, {}, make("figcaption", name),
		make("div", null, {}, make("span", last === undefined ? "–" : format(last), {class: "value"}),
			" ", make("span", top, {class: "faint"})),
		svg("svg", {viewBox: "0 0 100 100", preserveAspectRatio: "none", role: "img",
			"aria-label": `${name} in the last ${minutes} min`},
		svg("path", {class: "tail", d: steps(tail)}), svg("path", {d: steps(value)})),
		make("div", null, {class: "axis faint"}, make("span", `${minutes} min ago`), make("span", "now")));
}

function showTrends({trends, master, replica}) {
	show("trends", trends, (points) => TRENDS.map((trend) => drawTrend(trend, points)));
	at("trends-note").textContent = "Latency: mean in blue, upper bound of the 99th percentile in gray."
		+ (master === 0 || master === replica ? ""
			: ` For the cell's requests and commit latency, open the page of the master, replica ${master}.`);
}

/* ---- locks and sessions -------------------------------------------------------------------- */

const client = (p) => [p.host, p.pid ? `pid ${p.pid}` : "", p.command].filter(Boolean).join(" ") || "unknown client";

const ROWS_AT_FIRST = 25;
const expanded = new Set();
const full = (path) => `/ls/${latest.cell}${path === "/" ? "" : path}`;

function party(p, now, note = "") {
	const item = make("li", null, {title: `session ${p.session}`}, make("bdi", nameOf(p)), " ",
		make("span", null, {class: "faint"}, make("bdi", whereOf(p)), `, for ${span(now - p.since)}${note}`));
	if (p.claim)
		item.append(make("span", ", claim", {class: "faint", "data-claim": p.session}));
	if (p.probe)
		item.append(make("span", ", or for another lock", {class: "faint"}));
	if (p.holds && p.holds.length > 0)
		item.append(make("span", `, holds ${p.holds.map(full).join(", ")}`, {class: "warn-text"}));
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

/* Returns a row that opens a history. A click that ends a selection of text opens nothing. */
function pathRow(path, about, open, ...cells) {
	const row = make("tr", null, {class: "opens"}, make("td", null, {}, ...copyable(path), " ",
		button("history", open, {class: "history"}), about), ...cells);
	row.addEventListener("click", () => getSelection().isCollapsed && open());
	return row;
}

const stateOf = (l) => l.holder_count > 0 ? `${l.mode}, token ${l.token}` : l.delayed ? "in lock-delay" : "free";

function lockRow(l, now) {
	return pathRow(l.full_path, make("div", stateOf(l), {class: "faint"}), () => openHistory(l.full_path),
		parties("held by", l.holders.map((p) => party(p, now)), l.holder_count),
		parties("awaited by", l.waiters.map((p) => party(p, now)), l.waiter_count));
}

function recipeRow(r, now) {
	const l = r.lock ?? {holders: [], waiters: [], holder_count: 0, waiter_count: 0};
	const calm = (list) => list.slice(0, 3).map((p) => party({...p, holds: []}, now));
	if (r.kind === "election")
		return pathRow(r.full_path, make("div", `election, token ${l.token}`, {class: "faint"}), () => openHistory(r.full_path),
			parties("leader", calm(l.holders), l.holder_count), parties("standbys", calm(l.waiters), l.waiter_count));
	const shards = r.kind === "shards", word = shards ? "shard" : "slot", first = shards ? 0 : 1;
	const about = [shards ? `${number(r.taken)} of ${number(r.size)} shards held, ${plural(r.user_count, "worker", "workers")}`
		: `semaphore, ${r.taken} of ${r.size} slots taken`, r.delayed ? `${number(r.delayed)} in lock-delay` : "",
	shards && r.awaited ? `${number(r.awaited)} awaited` : ""].filter(Boolean).join(", ");
	const others = r.holders.reduce((n, p) => n - p.part_count, r.taken);
	const paths = () => Array.from({length: r.size}, (_, i) => `${r.full_path}/${word}-${first + i}`);
	return pathRow(r.full_path, make("div", about, {class: r.delayed || (shards && r.taken < r.size) ? "warn-text" : "faint"}),
		() => openHistory(paths()[0], paths()),
		parties("held by", r.holders.map((p) => party(p, now, p.part_count > 1 ? `, ${p.part_count} ${word}s` : `, ${word} ${p.first_part}`)),
			r.holders.length, others > 0 ? `and ${plural(others, word, `${word}s`)} at others` : ""),
		parties("awaited by", calm(r.waiters ?? []), shards ? 0 : Math.max(r.user_count - r.taken, 0)));
}

/* Shows the first rows of a table, and a button for the others. */
function showRows(id, rows, build) {
	const shown = expanded.has(id) ? rows : rows.slice(0, ROWS_AT_FIRST), all = at(`${id}-all`);
	all.hidden = shown.length === rows.length;
	all.textContent = `Show all ${number(rows.length)}`;
	all.onclick = () => expanded.add(id) && render(latest);
	/* Updates the times every 15 seconds only, so that rows stay as they are meanwhile. */
	show(id, [shown, Math.floor(latest.now / 15000)], () => shown.map((row) => build(row, latest.now)));
}

const matches = (value, wanted) => value !== null && typeof value === "object"
	? Object.values(value).some((part) => matches(part, wanted)) : String(value).toLowerCase().includes(wanted);

/* Only holders show a time: a waiting claim's time to live has not started yet. */
function showClaimTimes(board) {
	const locks = [...board.locks, ...board.recipes.flatMap((r) => r.lock ?? [])];
	const left = new Map(locks.flatMap((l) => l.holders).map((p) => [String(p.session), p.claim_left_ms]));
	for (const label of document.querySelectorAll("[data-claim]"))
		if (left.has(label.dataset.claim))
			label.textContent = `, claim with ${span(left.get(label.dataset.claim))} left`;
}

function showLocks() {
	const {board, locks_held: held} = latest, typed = at("filter").value.trim(), wanted = typed.toLowerCase();
	const locks = board ? board.locks.filter((l) => !l.in_recipe) : [];
	const found = locks.filter((l) => matches(l, wanted)), recipes = (board?.recipes ?? []).filter((r) => matches(r, wanted));
	at("locks-count").textContent = !board ? "The replica gathers them…"
		: !board.listed_all ? `${number(found.length)} of the first ${number(locks.length)}; ${number(held)} are held. Those that somebody waits for come first. Enter a whole path to look up any other.`
		: wanted !== "" ? `${number(found.length)} of ${number(locks.length)}` : held + locks.length === 0 ? "Nobody holds a lock." : plural(locks.length, "lock", "locks");
	at("look-up").hidden = !typed.startsWith("/ls/");
	at("recipes").hidden = recipes.length === 0;
	showRows("lock-rows", found, lockRow);
	showRows("recipe-rows", recipes, recipeRow);
	if (board)
		showClaimTimes(board);
	showQueues(board?.queues ?? {rows: []}, wanted);
}

function sessionRow(p) {
	const cells = [["", p.session], ["", client(p)], ["principal", p.principal], ["locks", p.lock_count], ["since", clock(p.since)]];
	return make("tr", null, {}, ...cells.map(([label, text]) => make("td", null, label && text !== "" ? {"data-label": label} : {},
		...(text === "" ? [] : [make("bdi", text)]))));
}

/* ---- queues and gateways ------------------------------------------------------------------- */

const labelled = (label, text, mood = "") =>
	make("td", text, text === "" ? {} : {"data-label": label, class: mood});

const surveyNote = ({rows, searching, more}) => more ? `Only ${rows.length} are listed; there are more.`
	: searching ? "The replica is still searching this large cell." : "";

function showQueues(queues, wanted) {
	const rows = queues.rows.filter((q) => matches(q.full_path, wanted))
		.sort((a, b) => a.full_path.localeCompare(b.full_path));
	at("queues").hidden = rows.length === 0 && surveyNote(queues) === "";
	at("queues-note").textContent = surveyNote(queues);
	showRows("queue-rows", rows, (q, now) => make("tr", null, {},
		make("td", null, {}, ...copyable(q.full_path)),
		labelled("waiting", number(q.waiting)), labelled("running", number(q.running)),
		labelled("dead-letter", number(q.dead), q.dead > 0 ? "warn-text" : ""),
		labelled("oldest waiting", q.waiting > 0 ? span(now - q.oldest) : "")));
}

function showGateways({board, znodes}) {
	at("gateways").hidden = !board || znodes === 0;
	if (!board)
		return;
	at("gateways-note").textContent = surveyNote(board.gateways)
		|| (board.gateways.rows.length === 0 ? "No gateway is connected." : "");
	showRows("gateway-rows", board.gateways.rows, (g) => make("tr", null, {},
		make("td", null, {}, make("bdi", whereOf(g))),
		make("td", g.silent ? "✕ silent" : "● has a session", {class: g.silent ? "bad-text" : "good-text"}),
		labelled("principal", g.principal), labelled("since", clock(g.since))));
}

/* ---- the history of one lock --------------------------------------------------------------- */

const ENDS = {released: "released", session_closed: "released", session_expired: "its session expired",
	session_ended: "an operator ended its session", revoked: "revoked", node_deleted: "the node was deleted",
	restored: "the cell was restored", timed_out: "its claim expired", died: "its process died"};
let opened = null;

function holdRow(h, token, end, mood) {
	return make("tr", null, {}, make("td", null, {}, make("bdi", nameOf(h)), " ", make("bdi", whereOf(h), {class: "faint"})),
		make("td", `${clock(h.since)}, for ${span((h.until ?? latest.now) - h.since)}`), make("td", token, {"data-label": "token"}),
		make("td", end, {class: mood}));
}

function showHistory({lock, holds, more}) {
	const now = lock ? `${stateOf(lock)}; ${number(lock.waiter_count)} waiting` : "free";
	at("history-note").textContent = `Now: ${now}. ${!holds ? "This port does not check who asks, so it withholds the earlier holds. Use the command."
		: more ? "These are the latest holds. The command shows all." : holds.length === 0 ? "The cell remembers no earlier hold." : ""}`;
	show("holds", [opened.path, lock, holds, Math.floor(latest.now / 15000)], () => [
		...(lock?.holders ?? []).map((h) => holdRow(h, lock.token, h.claim ? `claim until about ${clock(latest.now + h.claim_left_ms)}` : "holds it now", "good-text")),
		...(holds ?? []).map((h) => holdRow(h, h.token, h.reason || ENDS[h.end] || h.end, ENDS[h.end] === "released" ? "" : "warn-text"))]);
}

/* The replica answers 202 or 429 until its loop has made the history. */
async function followHistory(view) {
	while (opened === view && at("history").open) {
		let wait = EVERY_MS;
		try {
			const answer = await fetch(`history.json?path=${encodeURIComponent(view.path)}`, {signal: AbortSignal.timeout(5000)});
			const body = await answer.json();
			if (answer.status === 202 || answer.status === 429)
				wait = answer.status === 202 ? 150 : 500;
			else if (!answer.ok)
				throw new Error(body.error);
			else if (opened === view)
				showHistory(body);
		} catch (error) {
			if (opened === view)
				at("history-note").textContent = `There is no history: ${plain(error.message)}`;
		}
		await new Promise((resolve) => setTimeout(resolve, wait));
	}
}

/* `choices` are the paths of the slots or shards of a recipe. */
function openHistory(path, choices = []) {
	opened = {path};
	show("history-path", choices, () => choices.map((choice) => make("option", choice)));
	at("history-path").hidden = choices.length === 0;
	at("history-path").onchange = (event) => openHistory(choices[event.target.selectedIndex], choices);
	at("history-path").selectedIndex = choices.indexOf(path);
	at("history-title").textContent = `History of ${plain(path)}`;
	at("history-note").textContent = "Asking the replica…";
	at("history-command").replaceChildren(...copyable(`chubby history ${quoted(path)}`));
	show("holds", null, () => []);
	if (!at("history").open)
		at("history").showModal();
	followHistory(opened);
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
	showTrends(s);
	showUpkeep(s);
	showGateways(s);
	showWaits(s);
	showLocks();
	show("events", s.events, (events) => events.map((e) => make("li", null, {},
		make("time", clock(e.at), {datetime: new Date(e.at).toISOString()}), make("span", e.text))));
	const sessions = s.board ? s.board.sessions : [];
	at("sessions-count").textContent = s.session_count > sessions.length && s.board
		? `The first ${number(sessions.length)} of ${number(s.session_count)}.` : "";
	showRows("session-rows", sessions, sessionRow);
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
at("filter").addEventListener("keydown", (event) => {
	if (event.key !== "Enter" || at("look-up").hidden)
		return;
	event.preventDefault(); /* or the key would also press the button that closes the history */
	at("look-up").click();
});
at("look-up").addEventListener("click", () => openHistory(at("filter").value.trim()));
at("history-close").addEventListener("click", () => at("history").close());
ask();
