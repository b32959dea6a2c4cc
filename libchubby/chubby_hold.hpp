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
#include <string_view>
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

namespace detail
{
/* C would cut a path at a NUL, and use another node. */
inline bool path_is_whole(const std::string &path, chubby_error *ret_error) noexcept
{
	if (path.find('\0') == std::string::npos)
		return true;
	if (ret_error != nullptr)
		*ret_error = {CHUBBY_INVALID_PATH, "the path contains a NUL character"};
	return false;
}
} // namespace detail

/* The contents of a file, or the address of a leader. It is false after a failure. */
class [[nodiscard]] value
{
      public:
	explicit operator bool() const noexcept
	{
		return data_ != nullptr;
	}
	const chubby_error &error() const noexcept
	{
		return error_;
	}
	/* The text is valid for as long as this object. */
	std::string_view text() const noexcept
	{
		return data_ != nullptr ? std::string_view(data_.get(), size_) : std::string_view();
	}
	/* A follower sets this to the generation of the file, or to the token of the leader. */
	uint64_t version() const noexcept
	{
		return version_;
	}

      private:
	friend class client;
	friend class follower;
	friend class hold;
	struct deleter {
		void operator()(char *data) const noexcept
		{
			chubby_contents contents{data, 0};

			chubby_contents_free(&contents);
		}
	};
	void take(const chubby_contents &contents) noexcept
	{
		data_.reset(static_cast<char *>(contents.data));
		size_ = contents.size_bytes;
	}
	std::unique_ptr<char, deleter> data_;
	size_t size_ = 0;
	uint64_t version_ = 0;
	chubby_error error_{};
};

/* Follows a file or a leader. If it could not be created, next() returns that error. */
class [[nodiscard]] follower
{
      public:
	value next(timeout limit = forever) const noexcept
	{
		chubby_contents contents{};
		value v;

		if (error_.code != CHUBBY_OK)
			v.error_ = error_;
		else if (chubby_follower_next(get(), limit.ms(), &contents, &v.version_,
					      &v.error_) == CHUBBY_OK)
			v.take(contents);
		return v;
	}
#ifdef __cpp_lib_jthread
	/* A stop request during the wait has the effect of cancel(). */
	value next(const std::stop_token &stop, timeout limit = forever) const noexcept
	{
		const std::stop_callback on_stop(stop, [this] { cancel(); });

		return next(limit);
	}
#endif
	int fd() const noexcept
	{
		return chubby_follower_fd(get());
	}
	void cancel() const noexcept
	{
		chubby_follower_cancel(get());
	}
	chubby_follower *get() const noexcept
	{
		return follower_.get();
	}

      private:
	friend class client;
	struct deleter {
		void operator()(chubby_follower *f) const noexcept
		{
			chubby_follower_free(f);
		}
	};
	std::unique_ptr<chubby_follower, deleter> follower_;
	chubby_error error_{};
};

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
	[[nodiscard]] chubby_code write(const std::string &path, std::string_view data,
					timeout limit = forever,
					chubby_error *ret_error = nullptr) const noexcept
	{
		if (!detail::path_is_whole(path, ret_error))
			return CHUBBY_INVALID_PATH;
		return chubby_hold_write(get(), path.c_str(), data.data(), data.size(), limit.ms(),
					 ret_error);
	}
	[[nodiscard]] const char *fence_sql(chubby_database database) const noexcept
	{
		return chubby_hold_fence_sql(get(), database);
	}
	/* These two access a fenced file in the file system. Their wait cannot be cancelled. */
	value read_file(const std::string &path,
			timeout limit = std::chrono::seconds(10)) const noexcept
	{
		chubby_contents contents{};
		value v;

		if (detail::path_is_whole(path, &v.error_) &&
		    chubby_file_read(path.c_str(), fence_name(), token(), limit.ms(), &contents,
				     &v.error_) == CHUBBY_OK)
			v.take(contents);
		return v;
	}
	[[nodiscard]] chubby_code write_file(const std::string &path, std::string_view data,
					     timeout limit = std::chrono::seconds(10),
					     chubby_error *ret_error = nullptr) const noexcept
	{
		if (!detail::path_is_whole(path, ret_error))
			return CHUBBY_INVALID_PATH;
		return chubby_file_write(path.c_str(), fence_name(), token(), data.data(),
					 data.size(), limit.ms(), ret_error);
	}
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

/* The source of holds and followers, which may outlive it. */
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

		if (detail::path_is_whole(path, &h.error_) &&
		    chubby_hold_acquire(get(), path.c_str(), limit.ms(), &how, &granted,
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
	value read(const std::string &path, timeout limit = forever) const noexcept
	{
		chubby_contents contents{};
		value v;

		if (detail::path_is_whole(path, &v.error_) &&
		    chubby_client_read(get(), path.c_str(), limit.ms(), &contents, &v.error_) ==
			    CHUBBY_OK)
			v.take(contents);
		return v;
	}
	follower follow_file(const std::string &path) const noexcept
	{
		return follow(CHUBBY_FOLLOW_FILE, path);
	}
	follower follow_leader(const std::string &path) const noexcept
	{
		return follow(CHUBBY_FOLLOW_LEADER, path);
	}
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
	follower follow(chubby_follow kind, const std::string &path) const noexcept
	{
		chubby_follower *made = nullptr;
		follower f;

		if (detail::path_is_whole(path, &f.error_) &&
		    chubby_follower_new(get(), kind, path.c_str(), &made, &f.error_) == CHUBBY_OK)
			f.follower_.reset(made);
		return f;
	}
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
