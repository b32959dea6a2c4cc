/* The rows of chubby.h. Objects are freed when the scene closes, so that freeing hides nothing. */
#include "scene.hpp"

#include <atomic>
#include <cstring>
#include <future>
#include <pthread.h>

using std::string;
using function = std::function<chubby_code()>;

/* ---- ways to call --------------------------------------------------------------------------- */

/* Runs a blocking call on its own thread, which is ended by pthread_cancel(). */
static void on_thread(scene &s, const function &call)
{
	struct work {
		const function &call;
		chubby_code code = CHUBBY_CANCELLED;
		std::promise<void> ended = {};
	} w = {call};
	const auto run = [](void *context) -> void * {
		const auto end = [](work *done) { done->ended.set_value(); };
		const std::unique_ptr<work, decltype(end)> own(static_cast<work *>(context), end);

		own->code = own->call();
		return nullptr;
	};
	pthread_t thread;

	if (pthread_create(&thread, nullptr, run, &w) != 0)
		abort();
	s.cancellable([&] { pthread_cancel(thread); },
		      [&] {
			      w.ended.get_future().wait();
			      return CHUBBY_OK;
		      });
	pthread_join(thread, nullptr);
	s.must(w.code);
}

/* The two halves of an asynchronous call: start(…, STARTED(a)), and then finish(awaited(a), …). */
struct started {
	scene &s;
	const command &c;
	chubby_call *call = {};
	std::promise<void> woken = {};
	std::once_flag once = {};
};
#define STARTED(a) wake, &(a), &(a).call, &(a).s.error

static void wake(void *context, chubby_call *)
{
	started &a = *static_cast<started *>(context);

	std::call_once(a.once, [&] { a.woken.set_value(); });
}

static chubby_call *awaited(started &a)
{
	bool gives_up = false;

	a.s.cancellable(
		[&] {
			gives_up = true;
			wake(&a, a.call);
		},
		[&] {
			a.woken.get_future().wait();
			return CHUBBY_OK;
		});
	if (gives_up && a.c.has("by") && a.c.text("by") == string("discard")) {
		chubby_call_discard(a.call);
		a.s.must(CHUBBY_CANCELLED);
	}
	if (gives_up)
		chubby_call_cancel(a.call);
	return a.call;
}

static bool is_started(const command &c)
{
	return c.verb.find("_start") != string::npos;
}

/* Makes the call, or its two halves if the row names them. The arguments are in parentheses. */
#define SPREAD(...) __VA_ARGS__ __VA_OPT__(, )
#define CALL(name, inputs, outputs)                                                                \
	do {                                                                                       \
		started a = {s, c};                                                                \
		if (!is_started(c)) {                                                              \
			on_thread(s,                                                               \
				  [&] { return name(SPREAD inputs SPREAD outputs & s.error); });   \
			break;                                                                     \
		}                                                                                  \
		s.must(name##_start(SPREAD inputs STARTED(a)));                                    \
		s.must(name##_finish(awaited(a), SPREAD outputs &s.error));                        \
	} while (0)

/* ---- arguments ------------------------------------------------------------------------------ */

/* Returns NULL if all are defaults. */
static std::unique_ptr<chubby_acquire_options> acquire_options(const command &c)
{
	chubby_acquire_options o = {};

	if (!c.has("shared") && !c.has("wait") && !c.has("delay"))
		return nullptr;
	if (!c.has("zeroed"))
		o = chubby_acquire_options_default();
	if (c.has("shared"))
		o.mode = CHUBBY_SHARED;
	if (c.has("wait"))
		o.wait_ms = c.number("wait") == 0 ? -1 : c.number("wait");
	o.lock_delay_ms = c.number("delay", o.lock_delay_ms);
	return std::make_unique<chubby_acquire_options>(o);
}

static int wait_flags(const command &c)
{
	return (c.has("deadlock") ? CHUBBY_REFUSE_DEADLOCK : 0) |
	       (c.has("probe") ? CHUBBY_PROBE : 0);
}

static chubby_handle *opened(scene &s, const command &c, const char *path, int flags)
{
	chubby_handle *h = nullptr;

	s.must(chubby_open(s.cell, path, flags, nullptr, 0, &h, nullptr, &s.error));
	s.at_close.emplace_back([h] { chubby_close(h); });
	if (c.has("sequencer"))
		s.must(chubby_set_sequencer(h, c.text("sequencer"), &s.error));
	return h;
}

/* ---- locks ---------------------------------------------------------------------------------- */

static void serve_handle(scene &s, chubby_handle *h)
{
	const char *sequencer = chubby_sequencer(h);

	s.handle = h;
	s.serve({chubby_token(h), sequencer != nullptr ? sequencer : "", chubby_fence_name(h),
		 [h] { return chubby_is_held(h); }});
}

static void serve_lock(scene &s, struct chubby_lock *l)
{
	s.handle = chubby_lock_handle(l);
	s.serve({chubby_lock_token(l), chubby_lock_sequencer(l), chubby_lock_fence_name(l),
		 [l] { return chubby_lock_is_held(l); }});
}

static void multi(scene &s, const command &c, const std::vector<chubby_op> &ops)
{
	uint64_t numbers[CHUBBY_MULTI_MAX_OPS];
	started a = {s, c};

	if (c.verb.find("numbered") == string::npos) {
		CALL(chubby_multi, (s.cell, ops.data(), ops.size()), (nullptr, nullptr));
	} else if (!is_started(c)) {
		s.must(chubby_multi_numbered(s.cell, ops.data(), ops.size(), numbers, nullptr,
					     nullptr, &s.error));
	} else {
		s.must(chubby_multi_start(s.cell, ops.data(), ops.size(), STARTED(a)));
		s.must(chubby_multi_numbered_finish(awaited(a), numbers, nullptr, nullptr,
						    &s.error));
	}
}

static chubby_op op_of(chubby_op_kind kind, const char *path, chubby_handle *h = nullptr,
		       int64_t number = 0, const char *data = nullptr)
{
	return {kind, path, h, uint64_t(number), data, data != nullptr ? strlen(data) : 0, {}, {}};
}

static chubby_handle *acquired(scene &s, const command &c, const char *path)
{
	chubby_handle *h = opened(s, c, path, CHUBBY_WRITE | CHUBBY_CREATE);
	const auto o = acquire_options(c);
	chubby_op op = op_of(CHUBBY_OP_ACQUIRE, nullptr, h);

	if (c.has("owner"))
		s.must(chubby_set_owner(h, c.text("owner"), &s.error));
	if (wait_flags(c) != 0)
		s.must(chubby_set_wait_flags(h, wait_flags(c), &s.error));
	op.mode = c.has("shared") ? CHUBBY_SHARED : CHUBBY_FREE;
	if (c.verb.starts_with("chubby_multi"))
		multi(s, c, {op});
	else if (c.has("by") && c.text("by") == string("poison"))
		s.must(s.cancellable([h] { chubby_poison(h); },
				     [&] { return chubby_acquire(h, o.get(), &s.error); }));
	else
		CALL(chubby_acquire, (h, o.get()), ());
	return h;
}

static void acquire(scene &s, const command &c)
{
	if (c.has("target")) {
		acquired(s, c, c.text("target"));
		return;
	}
	chubby_handle *h = acquired(s, c, c.text("path"));

	s.at_close.pop_back(); /* Closing the handle is the release. */
	serve_handle(s, h);
	(is_started(c) ? chubby_close_start : chubby_close)(h);
}

static void lock(scene &s, const command &c)
{
	const char *path = c.text("path"), *owner = c.text("owner");
	const auto o = acquire_options(c);
	struct chubby_lock *l = nullptr;
	started a = {s, c}, ending = {s, c};

	if (c.verb == "chubby_lock") {
		on_thread(s, [&] { return chubby_lock(s.cell, path, o.get(), &l, &s.error); });
	} else if (c.verb == "chubby_lock_as") {
		on_thread(s, [&] {
			return chubby_lock_as(s.cell, path, owner, o.get(), &l, &s.error);
		});
	} else if (c.verb.starts_with("chubby_open_locked")) {
		s.must(chubby_open_locked_start(s.cell, path, owner, o.get(), STARTED(a)));
		s.must(chubby_open_locked_finish(awaited(a), &l, &s.error));
	} else {
		CALL(chubby_lock_ephemeral, (s.cell, path, owner, wait_flags(c), o.get()), (&l));
	}
	serve_lock(s, l);
	if (!is_started(c))
		return chubby_unlock(l);
	s.must(chubby_unlock_start(l, STARTED(ending)));
	s.must(chubby_unlock_finish(awaited(ending), &s.error));
}

static void lock_all(scene &s, const command &c)
{
	const auto call = c.verb == "chubby_lock_all" ? chubby_lock_all : chubby_lock_all_ephemeral;
	const char *const paths[] = {c.text("path"), c.text("also")};
	const auto o = acquire_options(c);
	struct chubby_lock *locks[2];

	on_thread(s, [&] { return call(s.cell, paths, 2, o.get(), locks, &s.error); });
	serve_lock(s, locks[0]);
	chubby_unlock(locks[0]);
	chubby_unlock(locks[1]);
}

/* ---- claims --------------------------------------------------------------------------------- */

static string claim_details(const struct chubby_claim *k)
{
	return string("id=") + chubby_claim_id(k) +
	       " left=" + std::to_string(chubby_claim_left_ms(k));
}

static void claim(scene &s, const command &c)
{
	const int flags = c.has("ephemeral") ? CHUBBY_EPHEMERAL : 0;
	const auto o = acquire_options(c);
	struct chubby_claim *k = nullptr;

	CALL(chubby_claim,
	     (s.cell, c.text("path"), c.text("id"), c.number("ttl"), c.text("owner"), flags,
	      o.get()),
	     (&k));
	s.at_close.emplace_back([k] { chubby_claim_free(k); });
	s.serve({chubby_claim_token(k),
		 chubby_claim_sequencer(k),
		 chubby_claim_fence_name(k),
		 {},
		 claim_details(k)});
	s.must(chubby_claim_release(s.cell, c.text("path"), chubby_claim_id(k), nullptr, &s.error));
}

static void extend(scene &s, const command &c)
{
	struct chubby_claim *k = nullptr;

	CALL(chubby_claim_extend,
	     (s.cell, c.text("path"), c.text("id"), c.number("ttl"), c.number("token")), (&k));
	s.details = claim_details(k);
	chubby_claim_free(k);
}

static void unclaim(scene &s, const command &c)
{
	bool was_there = false;

	CALL(chubby_claim_release, (s.cell, c.text("path"), c.text("id")), (&was_there));
	s.must(was_there ? CHUBBY_OK : CHUBBY_NOT_HELD);
}

/* ---- recipes -------------------------------------------------------------------------------- */

static void elect(scene &s, const command &c)
{
	const auto o = acquire_options(c);
	chubby_election *e = nullptr;

	s.must(chubby_election_new(s.cell, c.text("path"), &e, &s.error));
	s.at_close.emplace_back([e] { chubby_election_free(e); });
	s.must(s.cancellable([e] { chubby_election_cancel(e); },
			     [&] {
				     return chubby_election_await(e, c.text("address"), o.get(),
								  &s.error);
			     }));
	serve_handle(s, chubby_election_handle(e));
	chubby_election_resign(e);
}

static void enter(scene &s, const command &c)
{
	const auto o = acquire_options(c);
	chubby_semaphore *m = nullptr;

	s.must(chubby_semaphore_new(s.cell, c.text("path"), c.number("slots"), &m, &s.error));
	s.at_close.emplace_back([m] { chubby_semaphore_free(m); });
	if (c.has("owner"))
		s.must(chubby_semaphore_set_owner(m, c.text("owner"), &s.error));
	s.must(s.cancellable([m] { chubby_semaphore_cancel(m); },
			     [&] { return chubby_semaphore_acquire(m, o.get(), &s.error); }));
	serve_handle(s, chubby_semaphore_handle(m));
	chubby_semaphore_release(m);
}

static void queue(scene &s, const command &c)
{
	const auto o = acquire_options(c);
	chubby_queue *q = nullptr;
	chubby_job *job = nullptr;

	s.must(chubby_queue_new(s.cell, c.text("path"), &q, &s.error));
	s.at_close.emplace_back([q] { chubby_queue_free(q); });
	s.must(s.cancellable([q] { chubby_queue_cancel(q); },
			     [&] {
				     return c.verb == "chubby_queue_take"
						    ? chubby_queue_take(q, o.get(), &job, &s.error)
						    : chubby_queue_remove(q, c.number("number"),
									  c.number("wait"),
									  &s.error);
			     }));
	if (job == nullptr)
		return;
	s.at_close.emplace_back([job] { chubby_job_free(job); });
	s.job = job;
	serve_handle(s, chubby_job_handle(job));
	chubby_job_release(job);
}

static row of_job(chubby_code (*call)(chubby_job *, chubby_error *))
{
	return [call](scene &s, const command &) {
		s.must(s.cancellable([&] { chubby_job_cancel(s.job); },
				     [&] { return call(s.job, &s.error); }));
	};
}

struct worker {
	scene &s;
	chubby_shards *shards = {};
	std::atomic<bool> has_worked = false;

	static void work(void *context, chubby_shard *shard)
	{
		worker &w = *static_cast<worker *>(context);

		if (w.has_worked.exchange(true))
			return;
		w.s.serve({shard->token, shard->sequencer, shard->fence_name,
			   [shard] { return chubby_shard_wait(shard, 0) != CHUBBY_SHARD_LOST; }});
		chubby_shards_leave(w.shards);
	}
};

static void shards(scene &s, const command &c)
{
	worker w = {s};

	s.must(chubby_shards_new(c.text("path"), c.number("shards"), &w.shards, &s.error));
	s.at_close.emplace_back([all = w.shards] { chubby_shards_free(all); });
	if (c.has("name"))
		s.must(chubby_shards_set_name(w.shards, c.text("name"), &s.error));
	if (c.has("owner"))
		s.must(chubby_shards_set_address(w.shards, c.text("owner"), &s.error));
	if (c.has("delay"))
		s.must(chubby_shards_set_lock_delay(w.shards, c.number("delay"), &s.error));
	s.must(s.cancellable([&] { chubby_shards_leave(w.shards); },
			     [&] {
				     return chubby_shards_run(w.shards, s.config, worker::work, &w,
							      &s.error);
			     }));
	s.must(w.has_worked ? CHUBBY_OK : CHUBBY_CANCELLED);
}

/* ---- changes -------------------------------------------------------------------------------- */

static void set(scene &s, const command &c)
{
	chubby_handle *h = opened(s, c, c.text("target"), CHUBBY_WRITE);

	CALL(chubby_set, (h, c.text("data"), strlen(c.text("data")), c.number("generation")),
	     (nullptr));
}

static void set_acl(scene &s, const command &c)
{
	chubby_handle *h = opened(s, c, c.text("target"), CHUBBY_CHANGE_ACL);
	const chubby_acl acl = {};

	CALL(chubby_set_acl, (h, &acl, c.number("generation")), (nullptr));
}

static void delete_node(scene &s, const command &c)
{
	chubby_handle *h = opened(s, c, c.text("target"), CHUBBY_WRITE);

	if (c.verb.starts_with("chubby_delete_if_unused"))
		CALL(chubby_delete_if_unused, (h), ());
	else
		CALL(chubby_delete, (h), ());
}

static void transaction(scene &s, const command &c)
{
	const char *target = c.text("target"), *data = c.text("data");
	chubby_handle *h = c.has("sequencer") ? opened(s, c, target, CHUBBY_WRITE) : nullptr;
	std::vector<chubby_op> ops;

	if (c.verb.ends_with("/own"))
		ops.push_back(op_of(CHUBBY_GUARD_HOLDER, nullptr, s.handle));
	for (const auto &[name, kind] :
	     {std::pair{"token", CHUBBY_GUARD_TOKEN}, std::pair{"holder", CHUBBY_GUARD_HOLDER}}) {
		if (c.has(name))
			ops.push_back(op_of(kind, c.text("lock"), nullptr, c.number(name)));
	}
	if (c.has("exists"))
		ops.push_back(op_of(CHUBBY_GUARD_EXISTS, c.text("exists")));
	if (c.has("absent"))
		ops.push_back(op_of(CHUBBY_GUARD_ABSENT, c.text("absent")));
	if (c.has("unchanged"))
		ops.push_back(
			op_of(CHUBBY_GUARD_GENERATION, target, nullptr, c.number("unchanged")));
	ops.push_back(op_of(c.has("old") ? CHUBBY_OP_WRITE : CHUBBY_OP_DELETE,
			    h != nullptr ? nullptr : target, h, c.number("generation"),
			    c.has("old") ? data : nullptr));
	if (c.has("old")) {
		ops.push_back(op_of(CHUBBY_OP_DELETE, c.text("old")));
		ops.push_back(op_of(CHUBBY_OP_CREATE, c.text("new"), nullptr, 0, data));
		ops.push_back(op_of(CHUBBY_OP_CREATE, c.text("folder")));
		ops.back().node_kind = CHUBBY_DIR;
	}
	multi(s, c, ops);
}

static void release(scene &s, const command &c)
{
	if (c.verb.starts_with("chubby_multi"))
		multi(s, c, {op_of(CHUBBY_OP_RELEASE, nullptr, s.handle)});
	else
		CALL(chubby_release, (s.handle), ());
}

void rows_of_c_add(std::map<string, row> &rows)
{
	const auto both = [&](const string &name, const row &r, const string &form = "") {
		rows[name + form] = rows[name + "_start+" + name + "_finish" + form] = r;
	};

	for (const auto &[form, r] : std::map<string, row>{{"", transaction},
							   {"/own", transaction},
							   {"/delete", transaction},
							   {"/acquire", acquire},
							   {"/release", release}}) {
		both("chubby_multi", r, form);
		rows["chubby_multi_numbered" + form] = r;
		rows["chubby_multi_start+chubby_multi_numbered_finish" + form] = r;
	}
	both("chubby_acquire", acquire);
	both("chubby_acquire", acquire, "/guarded");
	both("chubby_release", release);
	both("chubby_lock_ephemeral", lock);
	both("chubby_claim", claim);
	both("chubby_claim_extend", extend);
	both("chubby_claim_release", unclaim);
	both("chubby_set", set);
	both("chubby_set_acl", set_acl);
	both("chubby_delete", delete_node);
	both("chubby_delete_if_unused", delete_node);
	rows["chubby_lock"] = rows["chubby_lock_as"] = lock;
	rows["chubby_open_locked_start+chubby_open_locked_finish"] = lock;
	rows["chubby_lock_all"] = rows["chubby_lock_all_ephemeral"] = lock_all;
	rows["chubby_election_await"] = elect;
	rows["chubby_semaphore_acquire"] = enter;
	rows["chubby_queue_take"] = rows["chubby_queue_remove"] = queue;
	rows["chubby_shards_run"] = shards;
	rows["chubby_job_consume"] = of_job(chubby_job_consume);
	rows["chubby_job_return"] = of_job(chubby_job_return);
	rows["chubby_job_return_unread"] = of_job(chubby_job_return_unread);
	rows["chubby_job_fail"] = of_job(
		[](chubby_job *job, chubby_error *e) { return chubby_job_fail(job, nullptr, e); });
}
