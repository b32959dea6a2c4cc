/* The views /sessions and /session. */
"use strict";

const client = (p) => [p.host, p.pid ? `pid ${p.pid}` : "", p.command].filter(Boolean).join(" ") || "unknown client";

function sessionRow(p) {
	return make("tr", null, {}, make("td", null, {class: "id"}, linkTo("session", {id: p.session}, String(p.session))),
		make("td", null, {}, make("bdi", client(p)), make("span", p.claim ? " claim" : "", {class: "faint"}), ...overdueMark(p)),
		labelled("principal", p.principal), labelled("held", number(p.held_count)), labelled("awaited", number(p.awaited_count)),
		labelled("since", clock(p.since)));
}

function drawSessions(page) {
	showPage("session-rows", page.rows, sessionRow);
	return pageNote(page, argument("search") === "" ? "The cell has no sessions." : "No session matches.");
}

function drawSession(page) {
	const p = page.session;
	showCards("session-facts", !p ? [] : [["Client", client(p)], ["Principal", p.principal || "none"],
		["Since", clock(p.since)], p.claim ? ["Kind", "claim"] : ["Lease", span(p.lease_ms)],
		["Locks held", number(p.held_count)], ["Locks awaited", number(p.awaited_count)]]);
	showLockPage("session-locks", page.rows);
	say("session-overdue", p?.overdue_ms > 0 ? overdueNote(p) : "");
	return p ? pageNote(page, "This session does not hold or await a lock.") : "This session has ended, or never existed.";
}

function openSession() {
	say("session-title", `Session ${argument("id")}`);
	followList(drawSession);
}
