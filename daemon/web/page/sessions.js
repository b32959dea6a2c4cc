/* The views /sessions and /session. */
"use strict";

const client = (p) => [p.host, p.pid ? `pid ${p.pid}` : "", p.command].filter(Boolean).join(", ") || "unknown client";

function sessionRow(p) {
	return make("tr", null, {}, make("td", null, {class: "id"}, linkTo("session", {id: p.session}, String(p.session))),
		make("td", null, {}, make("bdi", client(p)), make("span", p.claim ? " claim" : "", {class: "faint"}), ...overdueMark(p)),
		labelled("principal", p.principal), labelled("locks held", number(p.held_count)), labelled("waiting for", p.awaited_count > 0 ? plural(p.awaited_count, "lock", "locks") : ""),
		labelled("started", clock(p.since)));
}

function drawSessions(page) {
	showPage("session-rows", page.rows, sessionRow);
	return pageNote(page, argument("search") === "" ? "The cell has no sessions." : "No session matches.");
}

function drawSession(page) {
	const p = page.session;
	showCards("session-facts", !p ? [] : [["Client", client(p)], ["Principal", p.principal || "none"],
		["Started", clock(p.since)], p.claim ? ["Kind", "claim"] : ["Lease", span(p.lease_ms)],
		["Locks held", number(p.held_count)], ["Waiting for", plural(p.awaited_count, "lock", "locks")]]);
	showLockPage("session-locks", page.rows);
	say("session-overdue", p?.overdue_ms > 0 ? `${overdueOf(p)}. ${expiryOf(p)}.` : "");
	return p ? pageNote(page, "This session is not holding or waiting for any locks.") : "This session has ended, or never existed.";
}

function openSession() {
	say("session-title", `Session ${argument("id")}`);
	followList(drawSession);
}
