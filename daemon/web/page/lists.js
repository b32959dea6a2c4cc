/* The list of a view. The replica searches it and divides it into pages. The URL holds the search
 * and the position, so every page can be bookmarked. */
"use strict";

const TYPING_PAUSE_MS = 120;

const argument = (name) => new URLSearchParams(location.search).get(name) ?? "";

/* Returns a relative URL without its empty arguments. Slashes stay readable. */
function urlOf(view, values) {
	const query = Object.entries(values).filter(([, value]) => value !== "")
		.map(([name, value]) => `${name}=${encodeURIComponent(value).replaceAll("%2F", "/")}`).join("&");
	return query === "" ? view : `${view}?${query}`;
}

const urlWith = (changes) => urlOf(VIEW, {...Object.fromEntries(new URLSearchParams(location.search)), ...changes});
const linkTo = (view, values, ...children) => make("a", null, {href: urlOf(view, values)}, ...children);

/* Passes each answer to `take`, and each error to `fail`, until the returned function is called.
 * The replica answers 202 until its loop has made the answer, and 429 while it has too many. */
function follow(url, take, fail) {
	let stopped = false;
	(async () => {
		for (let retry = 15; !stopped;) {
			let wait = EVERY_MS;
			try {
				const answer = await fetch(url, {signal: AbortSignal.timeout(5000)});
				const body = answer.status === 403 ? {error: await answer.text()} : await answer.json();
				if (stopped)
					return;
				if (answer.status === 202 || answer.status === 429) {
					wait = retry = Math.min(500, 1.5 * retry);
				} else if (answer.ok) {
					retry = 15;
					take(body);
				} else {
					fail(body.error, true);
				}
			} catch (error) {
				if (!stopped)
					fail(`the replica is not responding (${error.message})`, false);
			}
			await new Promise((resolve) => setTimeout(resolve, wait));
		}
	})();
	return () => stopped = true;
}

/* Sets the text of a live region only if it changes, since a screen reader repeats it. */
function say(id, text) {
	if (at(id).textContent !== plain(text))
		at(id).replaceChildren(...pieces(text));
}

/* Shows rows. If only their values have changed, such as remaining times, these are updated in
 * place, to keep the reader's focus and selection. */
function showPage(id, rows, build) {
	const fresh = make("tbody", null, {}, ...rows.map((row) => build(row, latest.now)));
	const values = [...fresh.querySelectorAll(".nowrap")], texts = values.map((value) => value.textContent);
	values.forEach((value) => value.replaceChildren());
	at(id).closest(".scroll").hidden = rows.length === 0;
	show(id, fresh.innerHTML, () => [...fresh.children]);
	at(id).querySelectorAll(".nowrap").forEach((value, i) => {
		if (value.textContent !== texts[i])
			value.textContent = texts[i];
	});
}

function showPager(next) {
	show(`${VIEW}-pager`, [location.search, next], () => [
		...(argument("after") === "" ? [] : [make("a", "First page", {href: urlWith({after: ""})})]),
		...(next === null ? [] : [make("a", "Next page", {href: urlWith({after: next}), rel: "next"})])]);
}

/* Returns the sentence above a page. `none` is the one for a list that is empty as a whole. */
function pageNote({rows, next}, none) {
	if (rows.length > 0)
		return "";
	if (next !== null)
		return "No matches so far. The next page continues the search.";
	return argument("after") === "" ? none : "There are no more rows.";
}

/* Keeps the list of this view current. `draw` shows a page, and returns the sentence above it. */
function followList(draw) {
	const search = at(`${VIEW}-search`), filter = at(`${VIEW}-filter`);
	let stop, timer;
	const start = () => {
		stop?.();
		stop = follow(`${VIEW}.json${location.search}`, (page) => {
			say(`${VIEW}-note`, draw(page));
			showPager(page.next);
		}, (error, refused) => {
			say(`${VIEW}-note`, `Cannot ${refused ? "show" : "refresh"} this view: ${error}.`);
			if (!refused)
				return;
			at(`${VIEW}-view`).querySelectorAll(".paged").forEach((table) => table.hidden = true);
			showPager(null);
		});
	};
	const changed = () => {
		history.replaceState(null, "", urlWith({search: search.value.trim(), after: "",
			...(filter ? {[filter.name]: filter.checked ? "1" : ""} : {})}));
		start();
		render(latest);
	};
	if (search) {
		search.addEventListener("input", () => {
			clearTimeout(timer);
			timer = setTimeout(changed, TYPING_PAUSE_MS);
		});
		/* The user may have begun to type before the replica's first answer. */
		if (search.value.trim() !== argument("search"))
			search.dispatchEvent(new Event("input"));
	}
	filter?.addEventListener("change", changed);
	start();
}

function fillSearch() {
	const search = at(`${VIEW}-search`), filter = at(`${VIEW}-filter`);
	if (search)
		search.value = argument("search");
	if (filter)
		filter.checked = argument(filter.name) === "1";
}
