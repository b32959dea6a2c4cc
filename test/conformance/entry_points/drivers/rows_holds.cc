/* The rows of chubby_hold.h and chubby_hold.hpp, and the connection for all three headers. */
#include "scene.hpp"

#include <cstdlib>
#include <cstring>

using std::string;
using std::chrono::milliseconds;

static void connect(scene &s, const command &c)
{
	s.must(chubby_config_set(s.config, "servers", c.text("servers"), &s.error));
	s.must(chubby_config_set(s.config, "lease", "60s", &s.error));
	s.must(chubby_config_set(s.config, "deadlocks", c.text("deadlocks"), &s.error));
	if (c.has("timeout"))
		s.must(chubby_config_set(s.config, "call",
					 (c.text("timeout") + string("ms")).c_str(), &s.error));
	if (getenv("HOLDS") != nullptr)
		s.client = std::make_unique<libchubby::client>(s.config);
	else
		s.must(chubby_config_connect(s.config, nullptr, nullptr, &s.cell, &s.error));
}

/* Reads a directory, which the cache never answers. */
static void ping(scene &s, const command &)
{
	chubby_contents nothing = {};

	s.must(s.client ? chubby_client_read(s.client->get(), "/ls/local", -1, &nothing, &s.error)
			: chubby_read(s.cell, "/ls/local", &nothing, nullptr, &s.error));
}

static libchubby::options options_of(const command &c)
{
	libchubby::options o = {};

	o.shared = c.has("shared");
	o.ephemeral = c.has("ephemeral");
	o.background = c.has("background");
	o.owner = c.text("owner");
	o.address = c.text("address");
	return o;
}

static bool has_options(const command &c)
{
	return c.has("shared") || c.has("ephemeral") || c.has("background") || c.has("owner") ||
	       c.has("address") || c.has("delay");
}

/* ---- C -------------------------------------------------------------------------------------- */

static void hold_acquire(scene &s, const command &c)
{
	chubby_client *client = s.client->get();
	chubby_hold_options o = options_of(c);
	chubby_hold *h = nullptr;

	if (c.has("delay"))
		o.lock_delay_ms = c.number("delay") > 0 ? c.number("delay") : CHUBBY_NO_LOCK_DELAY;
	s.must(s.cancellable([client] { chubby_client_cancel(client); },
			     [&] {
				     return chubby_hold_acquire(client, c.text("path"),
								c.number("wait", -1),
								has_options(c) ? &o : nullptr, &h,
								&s.error);
			     }));
	s.at_close.emplace_back([h] { chubby_hold_free(h); });
	if (o.background)
		s.must(s.cancellable([h] { chubby_hold_cancel(h); },
				     [&] {
					     chubby_hold_wait(h, -1, &s.error);
					     return chubby_hold_token(h) != 0 ? CHUBBY_OK
									      : s.error.code;
				     }));
	s.hold = h;
	s.serve({chubby_hold_token(h), chubby_hold_sequencer(h), chubby_hold_fence_name(h), [h] {
			 return chubby_hold_is_held(h) ||
				chubby_hold_wait(h, 0, nullptr) == CHUBBY_HOLD_HELD;
		 }});
	s.must(chubby_hold_release(h, &s.error));
}

static void hold_write(scene &s, const command &c)
{
	s.must(chubby_hold_write(s.hold, c.text("target"), c.text("data"), strlen(c.text("data")),
				 c.number("wait", -1), &s.error));
}

static void file_access(scene &s, const command &c)
{
	const char *name = chubby_hold_fence_name(s.hold), *data = c.text("data");
	const uint64_t token = chubby_hold_token(s.hold);
	chubby_contents contents = {};

	s.must(c.verb == "chubby_file_read"
		       ? chubby_file_read(c.text("target"), name, token, -1, &contents, &s.error)
		       : chubby_file_write(c.text("target"), name, token, data, strlen(data), -1,
					   &s.error));
	chubby_contents_free(&contents);
}

/* ---- C++ ------------------------------------------------------------------------------------ */

/* Leaves out the arguments that have defaults, unless the command gives them. */
template <class... Stop>
static libchubby::hold acquired(const scene &s, const command &c, const Stop &...stop)
{
	const libchubby::timeout limit = c.has("wait") ? milliseconds(c.number("wait"))
						       : libchubby::forever;
	libchubby::options o = options_of(c);

	if (c.has("delay"))
		o.lock_delay_ms = libchubby::lock_delay(milliseconds(c.number("delay")));
	if (has_options(c))
		return s.client->acquire(c.text("path"), stop..., limit, o);
	return c.has("wait") ? s.client->acquire(c.text("path"), stop..., limit)
			     : s.client->acquire(c.text("path"), stop...);
}

static void cpp_acquire(scene &s, const command &c)
{
	const bool has_stop = c.verb.find("stop") != string::npos;
	std::stop_source stop;
	libchubby::hold h;

	s.must(s.cancellable([&] { has_stop ? (void)stop.request_stop() : s.client->cancel(); },
			     [&] {
				     h = has_stop ? acquired(s, c, stop.get_token())
						  : acquired(s, c);
				     s.error = h.error();
				     return h ? CHUBBY_OK : s.error.code;
			     }));
	if (c.has("background") && !has_stop)
		s.must(s.cancellable([&] { stop.request_stop(); },
				     [&] {
					     h.wait(stop.get_token(), libchubby::forever, &s.error);
					     return h.token() != 0 ? CHUBBY_OK : s.error.code;
				     }));
	s.cpp_hold = &h;
	s.serve({h.token(), h.sequencer(), h.fence_name(),
		 [&] { return h.is_held() || h.wait(milliseconds(0)) == CHUBBY_HOLD_HELD; }});
	if (has_stop)
		return; /* The destructor releases. */
	const auto kept = std::make_shared<libchubby::hold>(std::move(h));

	s.at_close.emplace_back([kept] { kept->reset(); });
	s.must(kept->release(&s.error));
}

void rows_of_holds_add(std::map<string, row> &rows)
{
	rows["connect"] = connect;
	rows["ping"] = ping;
	for (const string form : {"", "/election"}) {
		rows["chubby_hold_acquire" + form] = hold_acquire;
		rows["client::acquire" + form] = rows["client::acquire(stop)" + form] = cpp_acquire;
	}
	rows["chubby_hold_write"] = hold_write;
	rows["chubby_file_read"] = rows["chubby_file_write"] = file_access;
	rows["hold::write"] = [](scene &s, const command &c) {
		s.must(c.has("wait") ? s.cpp_hold->write(c.text("target"), c.text("data"),
							 milliseconds(c.number("wait")), &s.error)
				     : s.cpp_hold->write(c.text("target"), c.text("data")));
	};
	rows["hold::write_file"] = [](scene &s, const command &c) {
		s.must(s.cpp_hold->write_file(c.text("target"), c.text("data")));
	};
	rows["hold::read_file"] = [](scene &s, const command &c) {
		s.must(s.cpp_hold->read_file(c.text("target")).error().code);
	};
}
