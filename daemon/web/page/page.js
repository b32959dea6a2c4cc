/* Asks the replica every two seconds, and shows its answer. All that comes from the replica is put
 * into the page as text, never as markup. This file has the shared helpers and the overview. */
"use strict";

const EVERY_MS = 2000;
/* Each view has its own URL, and the last part of that URL is its name. */
const VIEW = location.pathname.split("/").at(-1) || "overview";
const shownBefore = new Map();
let latest = null;

const at = (id) => document.getElementById(id);

/* Shows characters by their number if they are invisible or change the direction of writing. */
function plain(text) {
	return String(text).replace(/[\u0000-\u001f\u007f-\u009f\u200b-\u200f\u2028-\u202e\u2060-\u2069\ufeff]/g,
		(c) => `\\u${c.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

/* Matches a time, a token, a session or process ID, or a number with its unit. */
const VALUE = /\b(\d{4}-\d\d-\d\d(?: \d\d:\d\d:\d\d)?|\d{8,20}|pid \d{1,10}|(?:for )?\d[\d,.]{0,12} (?:ms|s|min|h|days|[KMG]iB))\b/;

/* Returns the pieces of a text. Each value gets its own element, so that it stays on one line. */
function pieces(text) {
	return plain(text).split(VALUE).map((piece, i) => i % 2 === 0 ? piece
		: Object.assign(document.createElement("span"), {className: "nowrap", textContent: piece}));
}

function make(tag, text, attributes = {}, ...children) {
	const element = document.createElement(tag);
	for (const [name, value] of Object.entries(attributes))
		element.setAttribute(name, value);
	element.append(...[text ?? "", ...children].flatMap((child) => child instanceof Node ? child : pieces(child))
		.filter((child) => child !== ""));
	return element;
}

/* Rebuilds a part of the page only if its data changed, to keep the reader's focus and selection. */
function show(id, data, build) {
	const key = JSON.stringify(data);
	if (shownBefore.get(id) === key)
		return;
	shownBefore.set(id, key);
	at(id).replaceChildren(...build(data));
}

const number = (n) => Number(n).toLocaleString("en");
const plural = (n, one, many) => `${number(n)} ${n === 1 ? one : many}`;
const listOf = (items) => new Intl.ListFormat("en").format(items);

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
const whereOf = (p) => [p.host, p.pid ? `pid ${p.pid}` : "", p.owner ? p.command : ""].filter(Boolean).join(", ");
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
		element.textContent = document.execCommand("copy") ? "copied" : "copy failed";
		setTimeout(() => element.textContent = "copy", 1500);
	}, {class: "copy"})];
}

const SVG = "http://www.w3.org/2000/svg";

function svg(tag, attributes, ...children) {
	const element = document.createElementNS(SVG, tag);
	for (const [name, value] of Object.entries(attributes))
		element.setAttribute(name, value);
	element.append(...children);
	return element;
}

const labelled = (label, text, mood = "") =>
	make("td", text, text === "" ? {} : {"data-label": label, class: mood});

const surveyNote = ({rows, searching, more}) => more ? `Only the first ${rows.length} are listed.`
	: searching ? "The replica is still searching this large cell." : "";

const ROWS_AT_FIRST = 25;
const expanded = new Set();
const full = (path) => `/ls/${latest.cell}${path === "/" ? "" : path}`;

/* Shows the first rows of a table, and a button for the others. */
function showRows(id, rows, build, atFirst = ROWS_AT_FIRST) {
	const shown = expanded.has(id) ? rows : rows.slice(0, atFirst), all = at(`${id}-all`);
	all.hidden = shown.length === rows.length;
	all.textContent = `Show all ${number(rows.length)}`;
	all.onclick = () => expanded.add(id) && render(latest);
	/* Updates the times every 15 seconds only, so that rows stay as they are meanwhile. */
	show(id, [shown, Math.floor(latest.now / 15000)], () => shown.map((row) => build(row, latest.now)));
}

function showCards(id, cards) {
	show(id, cards, () => cards.map(([name, value]) => make("div", null, {}, make("dt", name), make("dd", value))));
}

/* ---- the cell at a glance ------------------------------------------------------------------ */

function verdict(s) {
	const voters = s.replicas.filter((r) => r.voting);
	const down = voters.filter((r) => !r.takes_part).map((r) => r.id);
	const missing = down.length === 0 ? ""
		: ` Replica${down.length > 1 ? "s" : ""} ${listOf(down.map(String))} ${down.length > 1 ? "are" : "is"} not participating.`;
	if (s.age_ms > 5000)
		return ["bad", `This replica is stuck: its event loop has not run for ${span(s.age_ms)}.`];
	/* A replica without a quorum may only be partitioned from a cell that works. */
	if (s.stall && (s.stall.cause !== "no_quorum" || s.master !== 0))
		return ["bad", `The cell has not committed a write for ${span(s.stall.lasted_ms)}: ${s.stall.message}.`];
	if (s.master === 0)
		return ["bad", `This replica does not know of a master. Locks cannot be granted without one.${missing}`];
	if (!s.healthy)
		return ["bad", `This replica is not participating in the cell. The master is replica ${s.master}.`];
	/* A master keeps its title for a moment after it has lost its followers. */
	if (2 * down.length >= voters.length && down.length > 0)
		return ["bad", `The cell has lost its quorum.${missing}`];
	if (s.restore_wait_ms > 0)
		return ["bad", `The cell was restored from a backup, and does not grant locks for another ${span(s.restore_wait_ms)}. Reads and writes are available.${missing}`];
	if (s.tolerates === 0 && voters.length > 2)
		return ["bad", `The cell is available, but another replica failure would stop it.${missing}`];
	const percent = s.capacity_bytes > 0 ? 100 * s.usage_bytes / s.capacity_bytes : 0;
	if (percent >= 99)
		return ["bad", `The cell is full: it still serves locks, but refuses new data.${missing}`];
	if (percent >= 80)
		return ["warn", `The cell is available, but ${Math.round(percent)}% of its capacity is used.${missing}`];
	const disks = s.replicas.filter((r) => r.disk !== "ok").map((r) => `a ${r.disk} disk at replica ${r.id}`);
	if (disks.length > 0)
		return ["warn", `The cell is available, but has ${listOf(disks)}.${missing}`];
	if (s.tolerates === 0)
		return ["warn", "The cell is available, but cannot tolerate a replica failure."];
	return [down.length > 0 ? "warn" : "good",
		`The cell is available and can tolerate ${plural(s.tolerates, "replica failure", "replica failures")}.${missing}`];
}

function figures(s) {
	return [["Master", s.master === 0 ? "none" : `replica ${s.master}`], ["Tolerates", plural(s.tolerates, "failure", "failures")],
		["Locks held", number(s.locks_held)], ["Waiters", number(s.lock_waiters)],
		["Sessions", number(s.session_count)], ["Files", number(s.nodes - s.znodes)],
		["Space used", byteSize(s.usage_bytes)], ["Capacity", s.capacity_bytes > 0 ? byteSize(s.capacity_bytes) : "no limit"],
		...(s.claim_count > 0 ? [["Claims", number(s.claim_count)]] : []),
		...(s.znodes > 0 ? [["Znodes", number(s.znodes)], ["ZooKeeper clients", number(s.guests)]] : [])];
}

/* These two return a name, a value, a detail and the class of the value. */
function certificateCard(port, left, warning, now) {
	return [`Certificate of this replica's ${port} port`,
		left > 0 ? `expires in ${span(left * 1000)}` : `expired ${span(-left * 1000)} ago`,
		`on ${clock(now + left * 1000).split(" ")[0]}`,
		left <= 0 ? "bad-text" : left < warning ? "warn-text" : ""];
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
			certificateCard(port, s.certificates[`${port}_left_s`], s.certificates[`${port}_warning_s`], s.now));
	show("upkeep", [...certificates, backupCard(s)], (cards) =>
		cards.map(([name, value, detail, mood]) => make("div", null, {}, make("dt", name),
			make("dd", value, {class: mood}), make("dd", detail, {class: "faint"}))));
}

/* How many entries may be under way at a time: a replica that lacks no more is not behind. */
const UNDER_WAY = 32;

function replicaRow([r, own, master]) {
	const silent = !own && r.state === "unknown";
	const state = r.id === master ? "master" : silent ? "not responding" : r.state;
	const mark = r.takes_part ? "good-text" : "bad-text";
	const heard = r.silent_ms < 0 ? "never" : r.silent_ms < 2000 ? "just now" : `${span(r.silent_ms)} ago`;
	const cell = make("td", null, {}, make("span", `${r.takes_part ? "●" : "✕"} ${state}`, {class: mark}));
	if (!r.voting)
		cell.append(make("span", " (non-voting)", {class: "faint"}));
	if (r.disk !== "ok")
		cell.append(make("div", r.disk === "hung" ? "hung disk" : `slow disk: ${number(r.disk_write_ms)} ms per write`,
			{class: "warn-text"}));
	if (r.trouble)
		cell.append(make("div", r.trouble, {class: "warn-text"}));
	return make("tr", null, {}, make("td", `${r.id}${own ? " (this replica)" : ""}`, {"data-label": "replica"}), cell,
		make("td", r.address),
		make("td", silent ? "unknown" : r.lag <= UNDER_WAY ? "none" : plural(r.lag, "entry", "entries"), {"data-label": "lag"}),
		make("td", own ? "" : heard, own ? {} : {"data-label": "last contact"}),
		make("td", r.version, {"data-label": "version"}));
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
	at("trends-note").textContent = "The latency graphs show the mean in blue, and an upper bound of the 99th percentile in gray."
		+ (master === 0 || master === replica ? ""
			: ` For the cell's requests and commit latency, open the page of the master, replica ${master}.`);
}

/* ---- gateways ------------------------------------------------------------------------------ */

function showGateways({board, znodes}) {
	at("gateways").hidden = !board || znodes === 0;
	if (!board)
		return;
	at("gateways-note").textContent = surveyNote(board.gateways)
		|| (board.gateways.rows.length === 0 ? "No gateway is connected." : "");
	showRows("gateway-rows", board.gateways.rows, (g) => make("tr", null, {},
		make("td", null, {}, make("bdi", whereOf(g))),
		make("td", g.silent ? "✕ not responding" : "● has a session", {class: g.silent ? "bad-text" : "good-text"}),
		labelled("principal", g.principal), labelled("since", clock(g.since))));
}

/* ---- principals ---------------------------------------------------------------------------- */

function principalRow(p) {
	return make("tr", null, {}, make("td", null, {}, make("bdi", p.name)),
		labelled("sessions", number(p.sessions)), labelled("recent requests", number(p.recent_requests)),
		labelled("refusals", number(p.refusals) + (p.refused ? " (persistent)" : ""), p.refused ? "bad-text" : ""),
		labelled("expires", p.expires ? clock(p.expires) + (p.expiring ? " (soon)" : "") : "", p.expiring ? "warn-text" : ""),
		labelled("last seen", clock(p.seen)));
}

function showPrincipals({principals: p}) {
	at("principals").hidden = !p?.tracked;
	if (!p)
		return;
	say("principals-note", `${number(p.tracked)} seen, ${number(p.refused)} persistently refused, `
		+ `${number(p.expiring)} with an expiring certificate. ` + (p.rows.length === 0
		? "This port does not show their names. Run “chubby doctor” to see them." : "Only the master sees all requests and sessions."));
	at("principals-note").className = p.refused + p.expiring > 0 ? "warn-text" : "faint";
	at("principals-table").hidden = p.rows.length === 0;
	show("principal-rows", p.rows, (rows) => rows.map(principalRow));
}

/* ---- all of it ----------------------------------------------------------------------------- */

const EVENTS_AT_FIRST = 8;

function showOverview(s) {
	showCards("figures", figures(s));
	show("replicas", s.replicas.map((r) => [r, r.id === s.replica, s.master]), (rows) => rows.map(replicaRow));
	showTrends(s);
	showUpkeep(s);
	showPrincipals(s);
	showGateways(s);
	showRows("events", s.events, (e) => make("li", null, {},
		make("time", clock(e.at), {datetime: new Date(e.at).toISOString()}), make("span", e.text)), EVENTS_AT_FIRST);
}

function showLocks(s) {
	say("locks-count", `${number(s.locks_held)} held, ${number(s.lock_waiters)} waiting`);
	showQueues(s);
}

/* `open` runs once, after the replica's first answer, and `update` after each one. */
const VIEWS = {
	overview: {tab: "./", update: showOverview},
	locks: {tab: "locks", open: () => followList(drawLocks), update: showLocks},
	lock: {tab: "locks", open: () => openLock()},
	sessions: {tab: "sessions", open: () => followList(drawSessions), update: (s) => say("sessions-count", number(s.session_count))},
	session: {tab: "sessions", open: () => openSession()},
	space: {tab: "space", open: () => followList(drawSpace), update: (s) => showCapacity(s)},
};

function render(s) {
	const [mood, sentence] = verdict(s), isFirst = latest === null;
	latest = s;
	document.title = `${mood === "good" ? "" : mood === "warn" ? "⚠ " : "✕ "}${plain(s.cell)}/${s.replica} chubby`
		+ (VIEW === "overview" ? "" : `: ${VIEW} ${plain(argument("path") || argument("id"))}`);
	at("title").textContent = `Cell ${plain(s.cell)}, replica ${s.replica}`;
	say("verdict", sentence);
	at("verdict").className = mood;
	at("trouble").hidden = s.trouble === "";
	say("trouble", s.trouble);
	say("master-only", VIEW === "overview" || VIEW === "space" || s.master === s.replica ? ""
		: "Only the master's page shows overdue renewals, the remaining time of lock-delays, and all waits. "
		+ (s.master === 0 ? "This replica does not know of a master." : `The master is replica ${s.master}.`));
	if (isFirst)
		VIEWS[VIEW].open?.();
	VIEWS[VIEW].update?.(s);
	showWaits(s);
	say("freshness", `Updated at ${clock(s.now)}. Revision ${s.revision}, version ${s.version}.`);
}

async function ask() {
	let wait = EVERY_MS;
	try {
		const answer = await fetch("status.json", {cache: "no-store", signal: AbortSignal.timeout(5000)});
		if (!answer.ok)
			throw new Error(await answer.text(), {cause: answer.status});
		render(await answer.json());
		wait = latest.board ? EVERY_MS : EVERY_MS / 10;
	} catch (error) {
		at("verdict").className = "bad";
		say("verdict", error.cause === 403 ? error.message.replaceAll("\n", " ") : latest
			? `This replica has not responded since ${clock(latest.now)}. The data below may be out of date.`
			: `This replica is not responding: ${error.message}`);
	}
	setTimeout(ask, wait);
}

/* The other scripts have run by then. */
document.addEventListener("DOMContentLoaded", () => {
	at(`${VIEW}-view`).hidden = false;
	document.querySelector(`nav a[href="${VIEWS[VIEW].tab}"]`).setAttribute("aria-current", "page");
	fillSearch();
	ask();
});
