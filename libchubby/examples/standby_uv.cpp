/*
 * The service of standby.c in C++17, on a libuv event loop that it never blocks.
 *
 *   standby_uv /ls/local/service
 */
#include <chubby_hold.hpp>
#include <iostream>
#include <uv.h>

using namespace std::chrono_literals;

struct service {
	const char *path = nullptr;
	libchubby::client client;
	libchubby::hold hold;
	uv_poll_t changes{};
	uv_timer_t work{};
	chubby_error error{};
};

static void stand_by(service *s);

static void on_work(uv_timer_t *timer)
{
	if (static_cast<service *>(timer->data)->hold.is_held())
		std::cout << "working\n"; /* Pass the fence, then read and write. */
}

static void on_closed(uv_handle_t *changes)
{
	auto *s = static_cast<service *>(changes->data);

	s->hold = {}; /* This releases the lock, and closes the descriptor. */
	if (s->error.code == CHUBBY_LOCK_LOST)
		stand_by(s);
}

static void on_change(uv_poll_t *changes, int, int)
{
	auto *s = static_cast<service *>(changes->data);
	const chubby_hold_state state = s->hold.wait(0ms, &s->error);

	if (state == CHUBBY_HOLD_HELD) {
		std::cerr << "leading with token " << s->hold.token() << '\n';
		uv_timer_start(&s->work, on_work, 0, 1000);
	} else if (state != CHUBBY_HOLD_WAITING) {
		if (s->hold.token() != 0)
			std::cerr << "stepping down: " << s->error.message << '\n';
		uv_timer_stop(&s->work);
		uv_close(reinterpret_cast<uv_handle_t *>(changes), on_closed);
	}
}

static void stand_by(service *s)
{
	libchubby::options options{};

	options.background = true;
	s->hold = s->client.acquire(s->path, libchubby::forever, options);
	if (!s->hold)
		s->error = s->hold.error();
	else if (s->hold.fd() < 0 || uv_poll_init(uv_default_loop(), &s->changes, s->hold.fd()) < 0)
		s->error = {CHUBBY_RESOURCE_EXHAUSTED, "cannot poll the hold's descriptor"};
	else
		uv_poll_start(&s->changes, UV_READABLE, on_change);
}

static void on_signal(uv_signal_t *term, int)
{
	static_cast<service *>(term->data)->client.cancel();
}

int main(int argc, char **argv)
{
	service s;
	uv_signal_t term{};

	s.path = argc > 1 ? argv[1] : "/ls/local/service";
	s.changes.data = s.work.data = term.data = &s;
	uv_timer_init(uv_default_loop(), &s.work);
	uv_signal_init(uv_default_loop(), &term);
	uv_signal_start(&term, on_signal, SIGTERM);
	uv_unref(reinterpret_cast<uv_handle_t *>(&term)); /* The loop ends with the last hold. */
	stand_by(&s);
	uv_run(uv_default_loop(), UV_RUN_DEFAULT);
	std::cerr << "exiting: " << s.error.message << '\n';
	signal(SIGTERM, SIG_IGN); /* A second signal must not interrupt the release. */
	return s.error.code == CHUBBY_CANCELLED ? 0 : 1;
}
