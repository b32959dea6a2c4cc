/* The view /space: the cell's capacity, and the quotas of directories. */
"use strict";

/* Returns a bar and a text for a usage. A limit of zero means that there is none. */
function usage(used, limit, format) {
	if (limit === 0)
		return [make("span", format(used)), make("span", ", no limit", {class: "faint"})];
	const percent = Math.floor(100 * used / limit), mood = percent >= 99 ? "bad" : percent >= 80 ? "warn" : "good";
	return [make("span", `${format(used)} of ${format(limit)} (${percent}%)`, {class: mood === "good" ? "" : `${mood}-text`}),
		make("progress", null, {max: limit, value: Math.min(used, limit), class: mood, "aria-hidden": "true"})];
}

function quotaRow(q) {
	const path = full(q.path);
	return make("tr", null, {},
		make("td", null, {}, ...copyable(path), " ", linkTo("locks", {search: `${path}/`}, "locks")),
		make("td", null, {"data-label": "size"}, ...usage(q.bytes, q.limit_bytes, byteSize)),
		make("td", null, {"data-label": "nodes"}, ...usage(q.nodes, q.limit_nodes, number)));
}

function drawSpace(page) {
	showCards("space-figures", [["Nodes", byteSize(page.node_bytes)], ["Sessions", byteSize(page.session_bytes)],
		["Reserved for lock history", byteSize(page.history_bytes)], ["Reserve above the capacity", byteSize(page.reserve_bytes)]]);
	showPage("quota-rows", page.rows, quotaRow);
	return pageNote(page, argument("search") + argument("full") === ""
		? "No directory has a quota. Use “chubby quota” to set one." : "No quota matches.");
}

function showCapacity(s) {
	show("capacity", [s.usage_bytes, s.capacity_bytes], ([used, limit]) => usage(used, limit, byteSize));
}
