/* Draws who waits for whom: the deadlocks, and the other waits as trees. */
"use strict";

/* A picture is one column of rows, so that it fits a narrow window. */
const WIDTH = 330, BOX = 40, LABEL = 22, INDENT = 16, DEPTH_MAX = 6;
const QUEUE_DRAWN = 4, ROWS_MAX = 24, TREES_MAX = 12;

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
			"aria-label": "A graph of waiting sessions. A text description follows."}, ...parts),
		make("details", null, {}, make("summary", "Text description"),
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
		parts.push(line(plural(more, "more session", "more sessions"), 8, end + 15, RIGHT, "lock"));
		sentences.push(`The cycle continues with ${plural(more, "more session", "more sessions")}.`);
	}
	parts.push(arrow(`M${X} ${more > 0 ? end + 20 : end - 32}V${bottom}H${WIDTH - 4}V${2 + BOX / 2}H${RIGHT + 7}`,
		RIGHT + 1, 2 + BOX / 2, "left", "dead"));
	const drawn = figure("circle", make("figcaption", `Deadlock of ${number(length)} sessions, `, {}, make("span", "", {class: "age"})),
		bottom + 4, parts, sentences);
	drawn.append(make("p", `To resolve it, stop one of these programs, or end the session of ${who(links[0])}:`),
		make("p", null, {}, ...copyable(`chubby session end ${links[0].session}`)),
		make("p", "If that client cannot be notified, it may still be running when the next holder starts. The command prints how long this risk lasts."));
	return drawn;
}

/* Returns the parties for which a waiter waits first of all: the holders, or else the first waiter
 * whose mode conflicts with its own. The rules are those of daemon/cell/circles.c. */
function blockers(l, position) {
	const w = l.waiters[position], conflicts = (mode) => mode === "exclusive" || w.mode === "exclusive";
	if (w.standby || w.second)
		return [];
	if (l.holders.length > 0 && conflicts(l.mode))
		return l.holders;
	return l.waiters.slice(0, position).filter((p) => !p.standby && conflicts(p.mode)).slice(0, 1);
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
		note("its waiters are shown separately");
		return;
	}
	seen.add(n);
	for (const q of n.queues.values()) {
		if (tree.rows.length >= ROWS_MAX) {
			note("and the waiters of other locks");
			return;
		}
		note(q.path === undefined ? "is the command of" : `${q.queued ? "is ahead in the queue of" : "holds"} ${q.path}`);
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
			tree.sentences.push(`${plural(more, "more session waits", "more sessions wait")} for ${q.path ?? who(n.p)}.`);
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
	return figure("tree", make("figcaption", dead ? "Blocked by a deadlock" : "Waiting sessions"), y, parts, sentences);
}

function describePossible({length, links}) {
	const paths = links.map(pathOf).filter(Boolean), more = length - paths.length;
	return make("li", plain(`${who(links[0])} both holds and waits for `
		+ `${listOf(more > 0 ? [...paths, `${number(more)} more`] : paths)}.`
		+ (length === 1 ? " Its second shared request is queued behind a writer, which waits for the first one to be released." : "")));
}

function waitsVerdict({circles, circle_count: count}) {
	if (count === 0)
		return "";
	if (count > 1 || circles.length === 0 || circles[0].length > 6)
		return `${plural(count, "deadlock", "deadlocks")}: the programs in each cycle wait for each other until one of them stops waiting.`;
	/* A program is named by its outermost session: that is the one that another waits for. */
	const links = circles[0].links, programs = links.filter((p, i) => links.at(i - 1).path !== undefined);
	const names = programs.map(nameOf);
	return plain(`${listOf(new Set(names).size === names.length ? names : programs.map(who))} are waiting for each other's locks: `
		+ `${listOf(new Set(links.map(pathOf).filter(Boolean)))}. They stay blocked until one of them stops waiting.`);
}

/* Returns sentences about all that the pictures leave out. */
function waitsLeftOut(b, trees) {
	const awaited = b.locks.filter((l) => l.waiter_count > 0), parts = [];
	if (b.circle_count > b.circles.length)
		parts.push(`${b.circles.length} of ${number(b.circle_count)} deadlocks are shown.`);
	if (trees.length > TREES_MAX || b.awaited_count > awaited.length
		|| awaited.some((l) => l.holder_count > l.holders.length || l.waiter_count > l.waiters.length))
		parts.push(`Only some of the waits for ${b.searched_all ? "" : "at least "}${plural(b.awaited_count, "lock", "locks")} are shown.`);
	if (!b.searched_all)
		parts.push("There are too many waiters to check them all, so a deadlock may be missing.");
	return parts.length > 0 ? `${parts.join(" ")} See “chubby deadlocks” and “chubby locks --graph”.` : "";
}

function showWaits({board, now}) {
	const wasHidden = at("knot").hidden;
	at("knot").hidden = !board || (board.circle_count === 0 && board.searched_all);
	at("deadlocks").hidden = !board || board.circle_count === 0;
	if (!board)
		return;
	const trees = waitTrees(board);
	at("waits").hidden = location.search !== ""
		|| (trees.length === 0 && board.circle_count <= board.circles.length && board.searched_all);
	at("possible").hidden = location.search !== "" || board.possible.length === 0;
	show("possible-list", board.possible, (possible) => possible.map(describePossible));
	at("deadlocks").firstChild.textContent = `${plural(board.circle_count, "deadlock", "deadlocks")} detected`;
	show("knot-verdict", waitsVerdict(board) || "There are too many waiters to check them all for deadlocks.", pieces);
	at("knot-verdict").className = board.circle_count > 0 ? "bad-text" : "";
	at("knot-part").textContent = waitsLeftOut(board, trees);
	show("circles", board.circles, (circles) => circles.map(drawCircle));
	at("circles").querySelectorAll(".age").forEach((age, i) => {
		age.replaceChildren(...pieces(`for ${span(now - board.circles[i].since)}`));
	});
	/* The browser could not follow a link to this section while it was hidden. */
	if (wasHidden && location.hash === "#knot")
		at("knot").scrollIntoView();
	show("trees", trees.slice(0, TREES_MAX), (shown) => shown.map(drawTree));
}
