/* The part of the driver for C and C++ that is the same for all rows. README.md has the protocol. */
#ifndef ENTRY_POINTS_SCENE_HPP
#define ENTRY_POINTS_SCENE_HPP

#include <chubby_hold.hpp>

#include <condition_variable>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

struct command {
	std::string verb;
	std::map<std::string, std::string> arguments;

	bool has(const char *name) const;
	const char *text(const char *name) const; /* NULL: it was not given */
	int64_t number(const char *name, int64_t usual = 0) const;
};

/* Ends a row with this error. */
struct refusal {
	chubby_error error;
};

struct grant {
	uint64_t token;
	const char *sequencer, *fence_name;
	std::function<bool()> is_held;
	std::string more = {}; /* further words of the answer */
};

/* The state of one trial, which has its own thread. */
struct scene {
	std::string name;
	chubby_config *config = chubby_config_new();
	chubby_error error = {};
	std::string details;      /* of the answer "ok" */
	struct chubby *cell = {}; /* NULL with chubby_hold.h */
	std::unique_ptr<libchubby::client> client;
	std::vector<std::function<void()>> at_close;

	/* The rows that run under a hold use these. */
	chubby_handle *handle = {};
	chubby_job *job = {};
	chubby_hold *hold = {};
	const libchubby::hold *cpp_hold = {};

	/* Throws a refusal with `error`, unless the code is OK. */
	void must(chubby_code code);
	/* Reports the grant, and runs commands until the hold is to end. */
	void serve(const grant &g);
	/* Runs a call that `cancel` can end. */
	chubby_code cancellable(std::function<void()> cancel,
				const std::function<chubby_code()> &call);

	void post(command c);
	void run();

      private:
	command next();
	void execute(const command &c);
	void say(const std::string &answer);

	std::mutex mutex_;
	std::condition_variable has_more_;
	std::deque<command> commands_;
	std::function<void()> cancel_;
	bool is_cancelled_ = false;
};

using row = std::function<void(scene &, const command &)>;

void rows_of_c_add(std::map<std::string, row> &rows);
void rows_of_holds_add(std::map<std::string, row> &rows);

#endif
