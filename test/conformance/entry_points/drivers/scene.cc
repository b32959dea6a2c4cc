/* The driver for chubby.h, chubby_hold.h and chubby_hold.hpp: commands, threads and answers. */
#include "scene.hpp"

#include <cstdio>
#include <iostream>
#include <sstream>
#include <thread>
#include <unistd.h>
#include <utility>

static const std::map<std::string, row> &rows()
{
	static const auto all = [] {
		std::map<std::string, row> made;

		rows_of_c_add(made);
		rows_of_holds_add(made);
		return made;
	}();

	return all;
}

bool command::has(const char *name) const
{
	return arguments.contains(name);
}

const char *command::text(const char *name) const
{
	return has(name) ? arguments.at(name).c_str() : nullptr;
}

int64_t command::number(const char *name, int64_t usual) const
{
	return has(name) ? std::stoll(arguments.at(name)) : usual;
}

void scene::must(chubby_code code)
{
	if (code == CHUBBY_OK)
		return;
	error.code = code;
	throw refusal{error};
}

void scene::say(const std::string &answer)
{
	printf("%s %s\n", name.c_str(), answer.c_str());
	fflush(stdout);
}

void scene::post(command c)
{
	const std::lock_guard guard(mutex_);

	is_cancelled_ = c.verb == "cancel" || c.verb == "close";
	if (is_cancelled_ && cancel_)
		cancel_();
	if (c.verb != "cancel")
		commands_.push_back(std::move(c));
	has_more_.notify_all();
}

/* "close" stays in the queue, so that it ends a hold and then the scene. */
command scene::next()
{
	std::unique_lock guard(mutex_);

	has_more_.wait(guard, [this] { return !commands_.empty(); });
	command c = commands_.front();
	if (c.verb != "close")
		commands_.pop_front();
	return c;
}

chubby_code scene::cancellable(std::function<void()> cancel,
			       const std::function<chubby_code()> &call)
{
	std::unique_lock guard(mutex_);

	std::swap(cancel_, cancel);
	if (is_cancelled_)
		cancel_();
	guard.unlock();
	const chubby_code code = call();
	guard.lock();
	std::swap(cancel_, cancel);
	return code;
}

static std::string answer_of(const chubby_error &e)
{
	switch (e.code) {
	case CHUBBY_BUSY:
	case CHUBBY_DEADLINE_EXCEEDED:
		return "busy";
	case CHUBBY_DEADLOCK:
		return "deadlock";
	case CHUBBY_LOCK_LOST:
		return "lost";
	default:
		return std::string("failed ") + chubby_code_name(e.code) + ": " + e.message;
	}
}

void scene::execute(const command &c)
{
	try {
		rows().at(c.verb)(*this, c);
		say("ok " + std::exchange(details, ""));
	} catch (const refusal &r) {
		say(answer_of(r.error));
	}
}

void scene::serve(const grant &g)
{
	say("granted token=" + std::to_string(g.token) + " sequencer=" + g.sequencer +
	    " fence=" + g.fence_name + " " + g.more);
	for (command c = next(); c.verb != "return" && c.verb != "close"; c = next()) {
		if (c.verb == "held")
			say(g.is_held() ? "ok held=1" : "ok held=0");
		else
			execute(c);
	}
}

void scene::run()
{
	for (command c = next(); c.verb != "close"; c = next())
		execute(c);
	for (; !at_close.empty(); at_close.pop_back())
		at_close.back()();
	client.reset();
	chubby_disconnect(cell);
	chubby_config_free(config);
	say("closed");
}

static void commands_read()
{
	std::map<std::string, std::shared_ptr<scene>> scenes;

	for (std::string line; std::getline(std::cin, line);) {
		std::istringstream words(line);
		std::string name, word;
		command c;

		words >> name >> c.verb;
		while (words >> word)
			c.arguments[word.substr(0, word.find('='))] = word.substr(word.find('=') +
										  1);
		if (!scenes.contains(name)) {
			const auto s = scenes[name] = std::make_shared<scene>();

			s->name = name;
			std::thread([s] { s->run(); }).detach();
		}
		scenes[name]->post(c);
		if (c.verb == "close")
			scenes.erase(name);
	}
}

int main()
{
	try {
		commands_read();
	} catch (const std::exception &e) {
		fprintf(stderr, "%s\n", e.what());
		return 1;
	}
	_exit(0); /* After a failure, a scene may still run. */
}
