/*
 * Move-only C++17 types for chubby_hold.h. chubby_hold(3) has the details and examples.
 *
 * Nothing here throws, so it also works without exceptions. A failed acquire returns a hold that is
 * false, and whose error() says why. The namespace is not `chubby`, because that names a struct.
 */
#ifndef CHUBBY_HOLD_HPP
#define CHUBBY_HOLD_HPP

#include <chrono>
#include <memory>
#include <string>
#if __has_include(<version>)
#include <version>
#endif
#ifdef __cpp_lib_jthread
#include <stop_token>
#endif

#include "chubby_hold.h"

namespace libchubby
{

using options = chubby_hold_options;

/* The limit of a wait, from any duration. It is rounded up, and a negative one means no wait. */
class timeout
{
      public:
	constexpr timeout() noexcept = default;
	template <class Rep, class Period>
	constexpr timeout(std::chrono::duration<Rep, Period> limit) noexcept
	{
		const double ms = std::chrono::duration<double, std::milli>(limit).count();

		if (ms >= 1e15)
			return;
		ms_ = ms > 0 ? static_cast<int64_t>(ms) : 0;
		ms_ += static_cast<double>(ms_) < ms ? 1 : 0;
	}
	constexpr int64_t ms() const noexcept
	{
		return ms_;
	}

      private:
	int64_t ms_ = CHUBBY_WAIT_FOREVER;
};

inline constexpr timeout forever{};

/* Converts a duration for options::lock_delay_ms. Here, zero means no lock-delay. */
constexpr int64_t lock_delay(std::chrono::milliseconds delay) noexcept
{
	return delay.count() > 0 ? delay.count() : CHUBBY_NO_LOCK_DELAY;
}

/* One acquisition of a lock. The destructor releases it. */
class [[nodiscard]] hold
{
      public:
	/* Tells whether the acquire has succeeded. A later loss does not change that. */
	explicit operator bool() const noexcept
	{
		return hold_ != nullptr;
	}
	/* Explains why the acquire has failed. */
	const chubby_error &error() const noexcept
	{
		return error_;
	}

	uint64_t token() const noexcept
	{
		return chubby_hold_token(get());
	}
	const char *fence_name() const noexcept
	{
		return chubby_hold_fence_name(get());
	}
	const char *sequencer() const noexcept
	{
		return chubby_hold_sequencer(get());
	}
	[[nodiscard]] bool is_held() const noexcept
	{
		return chubby_hold_is_held(get());
	}
	int fd() const noexcept
	{
		return chubby_hold_fd(get());
	}
	void cancel() const noexcept
	{
		chubby_hold_cancel(get());
	}
	chubby_hold *get() const noexcept
	{
		return hold_.get();
	}

	chubby_hold_state wait(timeout limit = forever,
			       chubby_error *ret_error = nullptr) const noexcept
	{
		return chubby_hold_wait(get(), limit.ms(), ret_error);
	}
#ifdef __cpp_lib_jthread
	/* A stop request during the wait has the effect of cancel(). */
	chubby_hold_state wait(const std::stop_token &stop, timeout limit = forever,
			       chubby_error *ret_error = nullptr) const noexcept
	{
		const std::stop_callback on_stop(stop, [this] { cancel(); });

		return wait(limit, ret_error);
	}
#endif
	chubby_code release(chubby_error *ret_error = nullptr) const noexcept
	{
		return chubby_hold_release(get(), ret_error);
	}
	/* Frees the hold. Call this before you acquire the same lock into this variable again. */
	void reset() noexcept
	{
		hold_.reset();
	}

      private:
	friend class client;
	struct deleter {
		bool awaits_release;
		void operator()(chubby_hold *h) const noexcept
		{
			if (awaits_release)
				chubby_hold_release(h, nullptr);
			chubby_hold_free(h);
		}
	};
	std::unique_ptr<chubby_hold, deleter> hold_;
	chubby_error error_{};
};

/* The source of holds, which may outlive it. */
class client
{
      public:
	client() noexcept : client(nullptr)
	{
	}
	explicit client(const chubby_config *config) noexcept : client_(chubby_client_new(config))
	{
	}

	hold acquire(const std::string &path, timeout limit = forever,
		     const options &how = {}) const noexcept
	{
		chubby_hold *granted = nullptr;
		hold h;

		/* C would cut the path at a NUL, and lock another node. */
		if (path.find('\0') != std::string::npos)
			h.error_ = {CHUBBY_INVALID_PATH, "the path contains a NUL character"};
		else if (chubby_hold_acquire(get(), path.c_str(), limit.ms(), &how, &granted,
					     &h.error_) == CHUBBY_OK)
			h.hold_.reset(granted);
		return h;
	}
#ifdef __cpp_lib_jthread
	/* Waits even with the option `background`. A stop request fails it with CHUBBY_CANCELLED. */
	hold acquire(const std::string &path, const std::stop_token &stop, timeout limit = forever,
		     const options &how = {}) const noexcept
	{
		options started = how;

		started.background = true;
		hold h = acquire(path, limit, started);
		if (!h)
			return h;
		h.hold_.get_deleter().awaits_release = !how.background;
		if (h.wait(stop, forever, &h.error_) == CHUBBY_HOLD_CANCELLED || h.token() == 0)
			h.hold_.reset();
		return h;
	}
#endif
	/* This is safe in a signal handler. */
	void cancel() const noexcept
	{
		chubby_client_cancel(get());
	}
	chubby_client *get() const noexcept
	{
		return client_.get();
	}

      private:
	struct deleter {
		void operator()(chubby_client *c) const noexcept
		{
			chubby_client_free(c);
		}
	};
	std::unique_ptr<chubby_client, deleter> client_;
};

} // namespace libchubby

#endif
