/* Uses the C++ wrapper with only the installed headers and library. */
#include <chubby_hold.hpp>
#include <cstdio>
#include <cstdlib>
#include <thread>
#include <type_traits>

using namespace std::chrono_literals;
using libchubby::client, libchubby::hold, libchubby::timeout;

#define WANT(condition) want(condition, #condition)

static_assert(!std::is_copy_constructible_v<hold> && std::is_nothrow_move_assignable_v<hold>);
static_assert(!std::is_copy_constructible_v<client> && std::is_nothrow_move_assignable_v<client>);
static_assert(timeout(1ns).ms() == 1 && timeout(1.5s).ms() == 1500 && timeout(-1ms).ms() == 0);
static_assert(timeout(std::chrono::hours::max()).ms() == libchubby::forever.ms());
static_assert(libchubby::lock_delay(0s) == CHUBBY_NO_LOCK_DELAY);

static const char path[] = "/ls/local/cc/job";

static void want(bool holds, const char *condition)
{
	if (holds)
		return;
	std::printf("not true: %s\n", condition);
	std::exit(1);
}

static void stops([[maybe_unused]] const client &other, [[maybe_unused]] const hold &held)
{
#if __cplusplus >= 202002L
	const std::jthread waiter([&](const std::stop_token &stop) {
		const hold late = other.acquire(path, stop);

		WANT(!late && late.error().code == CHUBBY_CANCELLED);
	});
	const std::jthread sleeper([&](const std::stop_token &stop) {
		WANT(held.wait(stop) == CHUBBY_HOLD_CANCELLED);
	});

	WANT(other.acquire(path, std::stop_token(), 50ms).error().code == CHUBBY_DEADLINE_EXCEEDED);
	WANT(other.acquire("/ls/local/cc/free", std::stop_token()).is_held());
#endif
}

int main()
{
	hold first = client().acquire(path, 1min); /* The hold outlives its client. */
	const uint64_t token = first.token();
	const client other;

	WANT(first && first.wait(1ms) == CHUBBY_HOLD_HELD && first.fd() >= 0);
	WANT(other.acquire(path, 0s).error().code == CHUBBY_BUSY);
	WANT(other.acquire(std::string(path, sizeof(path))).error().code == CHUBBY_INVALID_PATH);
	stops(other, first);
	{
		const hold moved = std::move(first);

		WANT(moved.is_held() && moved.token() == token);
	}
	first = other.acquire(path, 1min);
	WANT(first.write("/ls/local/cc/saved", "one") == CHUBBY_OK);
	WANT(other.read("/ls/local/cc/saved").text() == "one");
	WANT(other.follow_file("/ls/local/cc/saved").next().text() == "one");
	WANT(other.follow_leader("/ls/local/cc/election").next().text().empty());
	WANT(other.follow_file(std::string(1, '\0')).next().error().code == CHUBBY_INVALID_PATH);
	WANT(first.read_file("fenced").error().code == CHUBBY_NOT_FOUND);
	WANT(first.write_file("fenced", "two") == CHUBBY_OK);
	WANT(first.read_file("fenced").text() == "two");
	WANT(std::remove("fenced") == 0 && std::remove("fenced.fence") == 0);
	WANT(std::string(first.fence_sql(CHUBBY_SQLITE)).find(path) != std::string::npos);
	WANT(first.token() > token && first.release() != CHUBBY_LOCK_LOST && !first.is_held());
	WANT(std::string(first.fence_name()) == path && !hold().is_held());
	std::puts("held");
}
