/*
 * libchubby: locks, small files and sessions of a Chubby cell.
 *
 * To hold a lock, start with chubby_hold.h, which includes this header:
 *
 *   struct chubby_client *client = chubby_client_new(NULL);
 *   struct chubby_hold *hold;
 *   if (chubby_hold_acquire(client, "/ls/local/job", -1, NULL, &hold, NULL) == CHUBBY_OK)
 *           fenced_update(chubby_hold_token(hold));  // passes the fence, reads and writes
 *   chubby_hold_free(hold);
 *   chubby_client_free(client);
 *
 * The rest of this comment describes the lower-level calls of this header.
 *
 * A session connects this process with the cell. A thread of the library renews it with KeepAlives.
 * While it cannot, the session is in *jeopardy*: calls wait, and the application is told. When the
 * cell answers within the grace period the session is *safe* again, and keeps every lock that was
 * not revoked. Otherwise it has *expired*, and all its locks are lost.
 *
 * A session without an open handle has nothing to lose, and does not expire. In jeopardy each call
 * waits as long as the grace period, and then returns UNAVAILABLE; the session is safe again
 * whenever the cell answers. The cell closes such a session when it is idle for a minute. The next
 * call opens a new one; you need do nothing. In between chubby_session_id() is 0, and
 * chubby_session_is_safe() false. Only a session with an open handle can expire, and then it stays
 * expired.
 *
 * A lock can expire without the knowledge of its holder: a process that stops for longer than its
 * lease does not notice that it lost the lock. So let the storage that you write to keep the
 * largest fencing token that it has seen (see chubby_lock_token), and refuse smaller ones. Before
 * you read anything there, write your token to it: from then on it refuses every older holder. Then
 * send the token with every write.
 *
 * Threads: any thread may call any function, also in a callback, unless its comment says otherwise.
 * Callbacks run on threads of the library: those of one connection one at a time, and without
 * waiting for slow callbacks of other connections. They run with the signal mask of the program's
 * first thread, and may end the program with exit(). If a thread is cancelled (pthread_cancel) in a
 * call, it finishes that call first. But while it waits for a lock, for a connection or in
 * chubby_call_wait(), it ends at once, and what the call had begun is undone. The call that
 * chubby_call_wait() waited for continues until it is discarded. A signal handler does not end a
 * call.
 *
 * Fork: connections, handles and locks stay with the parent. In the child, calls with them return
 * CHUBBY_INTERNAL, or do nothing if they have no result. The child may connect itself.
 *
 * NULL: a function with a result returns INVALID_ARGUMENT if its connection or its handle is NULL.
 * No other pointer may be NULL, unless the comment allows it.
 *
 * Errors: functions return enum chubby_code. On failure `ret_error` gets a sentence for a person;
 * it may be NULL. Other outputs are unchanged on failure.
 */
#ifndef CHUBBY_H
#define CHUBBY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#if defined(__GNUC__)
#define CHUBBY_API __attribute__((visibility("default")))
#define CHUBBY_MUST_USE __attribute__((warn_unused_result))
#else
#define CHUBBY_API
#define CHUBBY_MUST_USE
#endif

#define CHUBBY_VERSION_MAJOR 0
#define CHUBBY_VERSION_MINOR 9
#define CHUBBY_VERSION_PATCH 0

/* The version of the library that is linked, "0.9.0". */
CHUBBY_API const char *chubby_version(void);

/* The numbers are those of the protocol and never change. */
enum chubby_code {
	CHUBBY_OK = 0,
	CHUBBY_INVALID_ARGUMENT = 1,
	CHUBBY_INVALID_PATH = 2,
	CHUBBY_WRONG_CELL = 3,
	CHUBBY_TOO_LARGE = 4,
	CHUBBY_NOT_FOUND = 5,
	CHUBBY_EXISTS = 6,
	CHUBBY_NOT_EMPTY = 7,
	CHUBBY_NOT_DIRECTORY = 8,
	CHUBBY_IS_DIRECTORY = 9,
	CHUBBY_GENERATION_MISMATCH = 10,
	CHUBBY_HANDLE_INVALID = 11,
	CHUBBY_HANDLE_CLOSED = 12,
	CHUBBY_HANDLE_STALE = 13,
	CHUBBY_LOCK_HELD = 14,
	CHUBBY_BUSY = 15,
	CHUBBY_ALREADY_HELD = 16,
	CHUBBY_NOT_HELD = 17,
	CHUBBY_SEQUENCER_INVALID = 18,
	CHUBBY_SESSION_EXPIRED = 19,
	CHUBBY_EPOCH_CHANGED = 20,
	CHUBBY_NOT_MASTER = 21,
	CHUBBY_UNAVAILABLE = 22,
	CHUBBY_REQUEST_OUT_OF_WINDOW = 23,
	CHUBBY_RESOURCE_EXHAUSTED = 24,
	CHUBBY_PERMISSION_DENIED = 25,
	CHUBBY_UNAUTHENTICATED = 26,
	CHUBBY_CANCELLED = 27,
	CHUBBY_DEADLINE_EXCEEDED = 28,
	CHUBBY_LOCK_LOST = 29,
	CHUBBY_OUTCOME_UNKNOWN = 30,
	CHUBBY_UNIMPLEMENTED = 31,
	CHUBBY_INTERNAL = 32,
	CHUBBY_STORAGE_IO = 33,
	CHUBBY_STORAGE_CORRUPT = 34,
	CHUBBY_STORAGE_FULL = 35,
	CHUBBY_STORAGE_VERSION = 36,
	CHUBBY_MALFORMED = 37,
	CHUBBY_GUARD_FAILED = 38,
	CHUBBY_WRONG_KIND = 39,
	CHUBBY_DEADLOCK = 40,
};

/* Return "NOT_FOUND" and "not found". The texts are never freed. */
CHUBBY_API const char *chubby_code_name(enum chubby_code code);
CHUBBY_API const char *chubby_code_text(enum chubby_code code);

struct chubby_error {
	enum chubby_code code;
	char message[512]; /* NUL-terminated: what happened, to what, and what to do */
};

/* ---- the session ---------------------------------------------------------------------------- */

struct chubby;

enum chubby_session_event {
	CHUBBY_SESSION_JEOPARDY = 1,      /* the lease ran out on this side; calls wait */
	CHUBBY_SESSION_SAFE = 2,          /* the cell answered: test each lock again */
	CHUBBY_SESSION_EXPIRED_EVENT = 3, /* the session and its locks are gone for good */
};

/* `reason` has a meaning only for CHUBBY_SESSION_EXPIRED_EVENT: SESSION_EXPIRED if the cell
 * ended the session, UNAVAILABLE if no server answered within the grace period. Later calls
 * return the same code. Calls that were sent before, and may have taken effect, return
 * OUTCOME_UNKNOWN. */
typedef void chubby_session_callback(void *context, enum chubby_session_event event,
				     enum chubby_code reason);

struct chubby_options {
	/* "host:port,host:port", and "unix:/path" on the same machine; NULL: $CHUBBY_SERVERS, or
	 * 127.0.0.1:7401 and the next four ports. All must belong to one cell. A set-user-ID
	 * program ignores the environment of the user who started it, here and below.
	 * With NULL, a cell that the table of cells lists is found there: see chubby-cells(5).
	 * The default port is 7401. If options and environment name neither servers nor a cell,
	 * chubby.conf supplies servers, cell and tls. */
	const char *servers;
	const char *cell;    /* NULL: $CHUBBY_CELL, or "local" */
	int64_t lease_ms;    /* 1000..60000; 0: 12000 */
	int64_t grace_ms;    /* longest jeopardy before the session expires; 0: 45000 */
	int64_t connect_ms;  /* longest wait of chubby_connect(); 0: 10000 */
	int64_t call_ms;     /* longest wait of calls except acquire; 0: no limit */
	const char *command; /* shown to operators; NULL: this process's name */
	chubby_session_callback *on_session; /* may be NULL */
	void *context;
};

/* Returns the default options. Begin with them and change what you want. */
CHUBBY_API struct chubby_options chubby_options_default(void);

/* Opens a session, and waits until it is open. UNAVAILABLE: no master was found in time.
 * `options` may be NULL. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_connect(const struct chubby_options *options,
							   struct chubby **ret_cell,
							   struct chubby_error *ret_error);

/* Does the same without waiting: the session opens in the background, and calls wait for it. The
 * callback gets SAFE when it is open. It gets EXPIRED if the session cannot be opened, with the
 * reason UNAVAILABLE after connect_ms, or with the cell's refusal. Then every call returns that
 * reason; call chubby_disconnect(). */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_connect_start(
	const struct chubby_options *options, struct chubby **ret_cell,
	struct chubby_error *ret_error);

/* A configuration has settings that are text. It is for programs that take them from a file or
 * from people, and for settings that struct chubby_options does not have. The names and forms of
 * the settings are those of the settings file of `chubby`. */
struct chubby_config;

/* Makes a configuration in which every setting has its default. One thread at a time may use it. */
CHUBBY_API struct chubby_config *chubby_config_new(void);
/* Gives a setting a value, which replaces the one before:
 *
 *   servers   "host:port,host:port", and "unix:/path" on the same machine
 *   cell      the cell's name
 *   tls       the directory of the files for TLS, as with chubby_use_tls()
 *   timeout   sets `connect` and `call`
 *   connect   the longest wait for the session to open
 *   call      the longest wait of calls, except of an acquire that waits for the lock
 *   lease     how long the cell keeps a session that is silent, 1s to 60s
 *   grace     the longest jeopardy before the session expires
 *   command   the name that operators see
 *   cache-bytes  the limit of the cache, such as "65536" or "16MiB"; "0": no cache. The default
 *             is $CHUBBY_CACHE_BYTES, or 16MiB
 *   deadlocks "refuse": all acquires have CHUBBY_REFUSE_DEADLOCK. The default is "wait"
 *   environment  lines of the form NAME=value, which choose the cell and the certificates instead
 *             of the variables of this process
 *
 * Times are "5s", "250ms", "2m", "1h"; a bare number is seconds. Blanks around the name and the
 * value do not count, nor does the letter case of the name. NULL and "" set the default, which is
 * that of struct chubby_options. INVALID_ARGUMENT: there is no such setting, or it cannot have this
 * value. Then it keeps its value, and the sentence says what would be right. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_config_set(struct chubby_config *config,
							      const char *name, const char *value,
							      struct chubby_error *ret_error);
/* Frees the configuration. Connections that were made with it stay. NULL is allowed. */
CHUBBY_API void chubby_config_free(struct chubby_config *config);

/* Do the same as chubby_connect() and chubby_connect_start(), with these settings. `config` may
 * be NULL: then every setting has its default. `on_session` may be NULL. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_config_connect(
	const struct chubby_config *config, chubby_session_callback *on_session, void *context,
	struct chubby **ret_cell, struct chubby_error *ret_error);
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_config_connect_start(
	const struct chubby_config *config, chubby_session_callback *on_session, void *context,
	struct chubby **ret_cell, struct chubby_error *ret_error);

/* Tells whether the paths /ls/CELL/… belong to a connection with these settings. If not, connect
 * once more, with the setting `cell`. This may read the table of cells, and asks nobody. `config`
 * may be NULL. WRONG_CELL: the table lacks the cell, and no servers are named elsewhere. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_config_covers(const struct chubby_config *config,
								 const char *cell, bool *ret_covers,
								 struct chubby_error *ret_error);

/* Sets whether the sessions that are opened from now on share connections. By default they do,
 * which costs the cell and this process least. Connections of their own are useful for
 * measurements, and if large contents of one session must not delay the KeepAlives of another
 * one. */
CHUBBY_API void chubby_share_connections(bool share);

/* Makes the sessions that are opened from now on use TLS, with the files in this directory:
 * tls.crt (this client's certificate, and the chain behind it), tls.key, and ca.crt (the
 * authorities that servers' certificates come from). The files are read again when they change.
 * NULL: $CHUBBY_TLS names the directory, as by default. "": no TLS, whatever $CHUBBY_TLS says. */
CHUBBY_API void chubby_use_tls(const char *directory);

/* Ends the session: its locks are released, waiting calls return CANCELLED, and the remaining
 * callbacks run. Then its handles, locks and calls are freed. In a callback this function does
 * not wait for the end of that callback, and frees them after it. NULL is allowed. */
CHUBBY_API void chubby_disconnect(struct chubby *cell);
/* Does the same without telling the cell, so the locks stay taken until the lease and their
 * lock-delay have run out. Use it if work under a lock did not stop in time. */
CHUBBY_API void chubby_abandon(struct chubby *cell);

CHUBBY_API uint64_t chubby_session_id(const struct chubby *cell);
/* True while the lease runs on this side, so that the session is neither in jeopardy nor
 * expired. */
CHUBBY_API bool chubby_session_is_safe(const struct chubby *cell);
/* True when the session is over for good. CHUBBY_UNAVAILABLE alone does not tell that. */
CHUBBY_API bool chubby_session_is_expired(const struct chubby *cell);
/* True while the session cannot reach the master because a certificate is rejected, for example
 * after it has expired. Then `ret_error`, which may be NULL, says why. */
CHUBBY_API bool chubby_session_is_refused(struct chubby *cell, struct chubby_error *ret_error);
/* Returns how many milliseconds of the lease are left on this side; 0 in jeopardy and after. */
CHUBBY_API int64_t chubby_session_lease_left_ms(const struct chubby *cell);
/* Returns how many milliseconds ago the lease ended on this side, rounded up; 0 if it has not. The
 * jeopardy event is no substitute, because a pause of the process delays it. */
CHUBBY_API int64_t chubby_session_lease_overdue_ms(const struct chubby *cell);

/* ---- nodes ---------------------------------------------------------------------------------- */

struct chubby_handle;

enum chubby_open_flags {
	CHUBBY_READ = 1,       /* contents, stat, listing */
	CHUBBY_WRITE = 2,      /* contents, delete, and locks */
	CHUBBY_CHANGE_ACL = 4, /* chubby_set_acl() */
	CHUBBY_CREATE = 8,     /* make the node if it is not there */
	CHUBBY_EXCLUSIVE = 16, /* with CREATE: fail with EXISTS if it is there */
	CHUBBY_DIRECTORY = 32, /* with CREATE: make a directory */
	CHUBBY_EPHEMERAL = 64, /* with CREATE: deleted when no client has it open */
			       /* EXCLUSIVE or EPHEMERAL without CREATE is INVALID_ARGUMENT. */
};

/* A znode has contents and children. Only ZooKeeper's clients change it, through a gateway. */
enum chubby_kind { CHUBBY_FILE = 1, CHUBBY_DIR = 2, CHUBBY_ZNODE = 3 };
enum chubby_mode { CHUBBY_FREE = 0, CHUBBY_SHARED = 1, CHUBBY_EXCLUSIVE_MODE = 2 };

struct chubby_stat {
	enum chubby_kind kind;
	bool ephemeral;
	uint64_t instance;            /* larger than that of any earlier node of this name */
	uint64_t contents_generation; /* grows with each write */
	uint64_t lock_generation;     /* grows when a free lock is taken */
	uint64_t acl_generation;
	uint64_t checksum; /* XXH3-64 of the contents */
	uint32_t size_bytes;
	uint32_t child_count;
	enum chubby_mode lock_mode;
	uint32_t lock_holders;
	uint32_t lock_waiters;
	int64_t created_unix_ms;
	int64_t modified_unix_ms;
};

/* The contents of a file; give them to chubby_contents_free(). */
struct chubby_contents {
	void *data; /* owned; followed by a NUL that is not counted */
	size_t size_bytes;
};
CHUBBY_API void chubby_contents_free(struct chubby_contents *contents);

/* Opens a node. If this makes a file, `initial` (may be NULL) are its contents. `ret_created`
 * may be NULL. The handle belongs to the present node: when that is deleted, every call on the
 * handle returns HANDLE_STALE, also if there is a new node with the same name. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_open(
	struct chubby *cell, const char *path, int flags, const void *initial, size_t initial_bytes,
	struct chubby_handle **ret_handle, bool *ret_created, struct chubby_error *ret_error);

/* Releases the handle's lock, if it holds one, and frees the handle. Never fails; NULL is allowed.
 * No other thread may be in a call on the handle. */
CHUBBY_API void chubby_close(struct chubby_handle *handle);

/* Makes present and later calls on the handle fail with CANCELLED, without freeing it. */
CHUBBY_API void chubby_poison(struct chubby_handle *handle);

CHUBBY_API const char *chubby_path(const struct chubby_handle *handle);

/* Reads contents and metadata at one instant. `ret_stat` may be NULL; then the cache may answer. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_get(struct chubby_handle *handle,
						       struct chubby_contents *ret_contents,
						       struct chubby_stat *ret_stat,
						       struct chubby_error *ret_error);
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_stat(struct chubby_handle *handle,
							struct chubby_stat *ret_stat,
							struct chubby_error *ret_error);

/* Replaces the whole contents (at most 256 KiB). If `expected_generation` is not 0, it must be
 * the present generation of the contents; otherwise nothing changes, and the result is
 * GENERATION_MISMATCH. `ret_generation` may be NULL. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_set(struct chubby_handle *handle,
						       const void *data, size_t size_bytes,
						       uint64_t expected_generation,
						       uint64_t *ret_generation,
						       struct chubby_error *ret_error);

/* Deletes a file or an empty directory. If this session holds its lock, the holder loses it. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_delete(struct chubby_handle *handle,
							  struct chubby_error *ret_error);
/* Deletes an empty lock file only if it has no holder, waiter, lock-delay or other open handle.
 * GUARD_FAILED: the node was kept. UNIMPLEMENTED: the cell is too old, and the node was kept. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_delete_if_unused(struct chubby_handle *handle,
								    struct chubby_error *ret_error);

/* Reads a file by its path, in one call and without a handle. `ret_stat` may be NULL; then the
 * cache may answer. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_read(struct chubby *cell, const char *path,
							struct chubby_contents *ret_contents,
							struct chubby_stat *ret_stat,
							struct chubby_error *ret_error);

struct chubby_dir_entry {
	const char *name;
	struct chubby_stat stat;
};
struct chubby_dir {
	size_t count;
	struct chubby_dir_entry *entries; /* owned, in byte order of their names */
};
/* Lists all children. A large directory is read in several steps, between which it may change. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_read_dir(struct chubby_handle *handle,
							    struct chubby_dir *ret_dir,
							    struct chubby_error *ret_error);
CHUBBY_API void chubby_dir_free(struct chubby_dir *dir);

#define CHUBBY_ACL_NAME_MAX_BYTES 255

/* Says who may use a node, by the names of ACLs, which are files in /ls/CELL/acl. With an empty
 * name every client may. */
struct chubby_acl {
	char read[CHUBBY_ACL_NAME_MAX_BYTES + 1];   /* contents, stat, listing */
	char write[CHUBBY_ACL_NAME_MAX_BYTES + 1];  /* contents, delete, locks; new nodes in it */
	char change[CHUBBY_ACL_NAME_MAX_BYTES + 1]; /* these names */
};

/* Reads the names of the node's ACLs; open it with CHUBBY_READ. `ret_generation` may be NULL. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_get_acl(struct chubby_handle *handle,
							   struct chubby_acl *ret_acl,
							   uint64_t *ret_generation,
							   struct chubby_error *ret_error);
/* Gives the node these ACLs; open it with CHUBBY_CHANGE_ACL. INVALID_ARGUMENT: there is no such
 * ACL. If `expected_generation` is not 0, it must be the present generation of the names;
 * otherwise nothing changes, and the result is GENERATION_MISMATCH. `ret_generation` may be
 * NULL. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_set_acl(struct chubby_handle *handle,
							   const struct chubby_acl *acl,
							   uint64_t expected_generation,
							   uint64_t *ret_generation,
							   struct chubby_error *ret_error);

/* ---- the cache ------------------------------------------------------------------------------ */

/* A connection keeps copies of what it reads again within two seconds, and then answers without a
 * message. A copy is never old: a change waits until all copies of its node are dropped. The state
 * of locks is not kept, so calls that return it always ask the master. So do all calls that do not
 * block. */
enum chubby_read_flags {
	/* The members lock_… of the stat are 0. Then the cache may answer. */
	CHUBBY_WITHOUT_LOCK_STATE = 1,
	CHUBBY_FROM_MASTER = 2, /* ask the master, and keep no copy */
};

/* Do the same as chubby_get(), chubby_read() and chubby_stat(), with these flags. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_get_with(struct chubby_handle *handle, int flags,
							    struct chubby_contents *ret_contents,
							    struct chubby_stat *ret_stat,
							    struct chubby_error *ret_error);
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_read_with(struct chubby *cell, const char *path,
							     int flags,
							     struct chubby_contents *ret_contents,
							     struct chubby_stat *ret_stat,
							     struct chubby_error *ret_error);
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_stat_with(struct chubby_handle *handle,
							     int flags,
							     struct chubby_stat *ret_stat,
							     struct chubby_error *ret_error);
/* Lists a directory by its path; the cache may answer. Of each child's stat only `kind` and
 * `instance` are set, and the rest is 0. Give the result to chubby_dir_free(). */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_list(struct chubby *cell, const char *path,
							int flags, struct chubby_dir *ret_dir,
							struct chubby_error *ret_error);

enum chubby_cache_statistic {
	CHUBBY_CACHE_HITS = 1,          /* calls that the cache has answered */
	CHUBBY_CACHE_MISSES = 2,        /* reads that it could have answered, and the master did */
	CHUBBY_CACHE_BYTES = 3,         /* how much of the limit its copies take now */
	CHUBBY_CACHE_COPIES = 4,        /* how many it has now */
	CHUBBY_CACHE_INVALIDATIONS = 5, /* copies that were dropped since they might become old */
	CHUBBY_CACHE_EVICTIONS = 6,     /* copies that were dropped to make room */
};
/* Returns a number about the cache of the connection; 0 for one that this version does not know. */
CHUBBY_API uint64_t chubby_cache_statistic(const struct chubby *cell,
					   enum chubby_cache_statistic which);

/* ---- changes -------------------------------------------------------------------------------- */

/* The numbers are those of the protocol. Later versions add kinds. */
enum chubby_event_kind {
	CHUBBY_EVENT_CONTENTS_MODIFIED = 1,
	CHUBBY_EVENT_CHILD_ADDED = 2,
	CHUBBY_EVENT_CHILD_REMOVED = 3,
	CHUBBY_EVENT_CHILD_MODIFIED = 4,
	CHUBBY_EVENT_MASTER_FAILED_OVER = 5,
	CHUBBY_EVENT_HANDLE_INVALID = 6, /* the handle's node was deleted */
	CHUBBY_EVENT_LOCK_ACQUIRED = 7,  /* the lock was free, and is held now */
	CHUBBY_EVENT_LOCK_WANTED = 8,    /* another client asks for the lock of this handle */
	CHUBBY_EVENT_LOST = 9,           /* there may be changes that were not told: read again */
	CHUBBY_EVENT_LOCK_LOST = 10,     /* this handle held the lock, and does not any more */
	CHUBBY_EVENT_NODE_CREATED = 11,  /* only of chubby_changes(), as the next one */
	CHUBBY_EVENT_NODE_DELETED = 12,
};

/* Which events to tell. */
enum chubby_watch_flags {
	CHUBBY_WATCH_BELOW = 1, /* all that is below a directory, not only its children */
	CHUBBY_WATCH_CONTENTS = 1 << CHUBBY_EVENT_CONTENTS_MODIFIED,
	CHUBBY_WATCH_CHILDREN = 1 << CHUBBY_EVENT_CHILD_ADDED | 1 << CHUBBY_EVENT_CHILD_REMOVED |
				1 << CHUBBY_EVENT_CHILD_MODIFIED,
	CHUBBY_WATCH_FAILOVERS = 1 << CHUBBY_EVENT_MASTER_FAILED_OVER,
	CHUBBY_WATCH_END = 1 << CHUBBY_EVENT_HANDLE_INVALID,
	CHUBBY_WATCH_ACQUIRED = 1 << CHUBBY_EVENT_LOCK_ACQUIRED,
	CHUBBY_WATCH_WANTED = 1 << CHUBBY_EVENT_LOCK_WANTED,
	CHUBBY_WATCH_LOST = 1 << CHUBBY_EVENT_LOCK_LOST,
};

/* An event. The library makes it, and later versions may add members. */
struct chubby_event {
	enum chubby_event_kind kind;
	uint32_t merged;     /* earlier changes of this kind for which it stands too */
	uint64_t revision;   /* of the change: whatever you read from now on is as new */
	const char *name;    /* CHILD_…: the child, or its path below the directory; else "" */
	const char *message; /* LOCK_LOST, and some LOST: why; else "" */
};

/* The event is valid until the callback returns. */
typedef void chubby_event_callback(void *context, struct chubby_handle *handle,
				   const struct chubby_event *event);

/* Watches the handle's node; open it with CHUBBY_READ, unless `flags` is CHUBBY_WATCH_LOST alone.
 * `flags` 0 means contents, children, the end of the node and a lost lock. Each change is told
 * once, after it was made, in the order of the revisions. This goes on when the master changes. If
 * changes may have been missed, EVENT_LOST says so, also where they are taken too slowly.
 *
 * `on_event` runs on a thread of the library, like all callbacks. If it is NULL, take the events
 * with chubby_next_event(). A second call for the same handle replaces the first one, unless it
 * fails. The end of the handle ends the watch. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_watch(struct chubby_handle *handle, int flags,
							 chubby_event_callback *on_event,
							 void *context,
							 struct chubby_error *ret_error);
/* Waits for the next event of a handle that is watched without a callback, for `wait_ms` at most
 * (-1: no limit). Give it to chubby_event_free(). DEADLINE_EXCEEDED: there was none. CANCELLED: the
 * handle was poisoned or closed. After the last event, HANDLE_STALE: the node was deleted;
 * PERMISSION_DENIED: a new master found the right to read gone; SESSION_EXPIRED: the session is
 * over. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_next_event(struct chubby_handle *handle,
							      int64_t wait_ms,
							      struct chubby_event **ret_event,
							      struct chubby_error *ret_error);
CHUBBY_API void chubby_event_free(struct chubby_event *event);

struct chubby_changes {
	size_t count;
	struct chubby_event **events; /* owned */
	uint64_t revision;            /* pass it as `after` to go on behind them */
};

/* Waits until something has changed at a path after a revision, and returns it. Needs no handle,
 * and there need not be a node yet. `after` 0 means from now on; then the first answer may have no
 * events, but a revision. A program can keep that number, and go on later where it was: if the cell
 * does not know the changes any more, there is an EVENT_LOST. Of `flags` only CHUBBY_WATCH_BELOW
 * has a meaning. After `wait_ms` (-1: no limit) `count` is 0. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_changes(struct chubby *cell, const char *path,
							   int flags, uint64_t after,
							   int64_t wait_ms,
							   struct chubby_changes *ret_changes,
							   struct chubby_error *ret_error);
CHUBBY_API void chubby_changes_free(struct chubby_changes *changes);

/* ---- locks ---------------------------------------------------------------------------------- */

/* In the options below, -1 also means NOT to wait, so do not use CHUBBY_WAIT_FOREVER there. */
#define CHUBBY_LOCK_DELAY_DEFAULT (-1)
/* Largest size of a sequencer; a buffer needs one byte more, for the NUL. */
#define CHUBBY_SEQUENCER_MAX_BYTES 1536

/* Start from chubby_acquire_options_default(): a zeroed lock_delay_ms means no lock-delay. */
struct chubby_acquire_options {
	enum chubby_mode mode; /* CHUBBY_FREE means exclusive */
	int64_t wait_ms; /* longest wait; 0: no limit; -1: do not wait, see chubby_acquire() */
	int64_t lock_delay_ms; /* CHUBBY_LOCK_DELAY_DEFAULT: 15 s; at most 60 s */
};
CHUBBY_API struct chubby_acquire_options chubby_acquire_options_default(void);

/* Acquires the lock of the handle's node; open it with CHUBBY_WRITE. Clients get the lock in the
 * order in which they asked, also if the master changes. `options` may be NULL.
 *
 * With wait_ms -1 the call does not wait for the lock, but at most 3 seconds for a master.
 * A master gets these 3 seconds with a shorter wait_ms too, so a free lock is always granted.
 *
 * BUSY: the lock is not free, and the call does not wait. DEADLINE_EXCEEDED: it was not free in
 * time. ALREADY_HELD: this handle holds it; or this process does, no limit was set, and no other
 * thread could release it. CANCELLED: the handle was poisoned, or an operator ended the wait.
 * HANDLE_STALE: the node was deleted. LOCK_LOST: the lock was granted, and another call of this
 * handle released it before the answer came. SESSION_EXPIRED: the session is over. UNAVAILABLE:
 * the same, or no master could be asked within wait_ms, or, if that is -1, no master answered in
 * time. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_acquire(
	struct chubby_handle *handle, const struct chubby_acquire_options *options,
	struct chubby_error *ret_error);
/* Releases the lock. NOT_HELD: this handle does not hold it. LOCK_LOST: the handle held it, but
 * had already lost it.
 *
 * As soon as you ask to release the lock, or to delete its node, the handle counts as not
 * holding it. If the cell refuses, the handle holds the lock as before. After OUTCOME_UNKNOWN
 * and CANCELLED the result is not known: the handle still counts as not holding the lock, but
 * may hold it. Then release it again, or close the handle. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_release(struct chubby_handle *handle,
							   struct chubby_error *ret_error);

/* Returns the sequencer of the handle's grant, a printable text; NULL if the handle does not
 * hold its lock. The text stays valid until the handle is closed or acquires again, also after a
 * release. */
CHUBBY_API const char *chubby_sequencer(const struct chubby_handle *handle);
/* Returns the fencing token of the handle's grant; 0 if the handle does not hold its lock. Every
 * new exclusive grant of this lock has a larger one, for ever. Shared holders that hold the lock
 * at the same time have the same token. If they write, the storage must check their sequencers
 * as well. */
CHUBBY_API uint64_t chubby_token(const struct chubby_handle *handle);
/* Returns the name under which storage keeps the tokens of the handle's lock: its full path with
 * the real name of the cell, also if it was opened below /ls/local. NULL before an acquire and
 * after a release. A lost lock keeps its name, so that the fence can reject its former holder. The
 * text stays valid until the handle is closed. */
CHUBBY_API const char *chubby_fence_name(const struct chubby_handle *handle);
/* True if the handle holds the lock and the session's lease runs on this side. After an operator
 * has revoked the lock it is false, while the functions above still name the lost grant. */
CHUBBY_API bool chubby_is_held(const struct chubby_handle *handle);
/* Notes that the holder has stopped because its lease ran out. Its release then appears in the lock
 * history as a loss, even if the session has recovered meanwhile. Nothing else changes. */
CHUBBY_API void chubby_mark_lost(struct chubby_handle *handle);

/* Makes later calls on this handle depend on another lock: they return SEQUENCER_INVALID,
 * without effect, unless the grant of the sequencer is valid at that moment (SetSequencer of the
 * paper). NULL ends the condition. An acquire is checked when it joins the queue; a close is not
 * checked. In one chubby_multi() all handles must have the same sequencer, or none. This
 * function itself returns SEQUENCER_INVALID only if the text is no sequencer. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_set_sequencer(struct chubby_handle *handle,
								 const char *sequencer,
								 struct chubby_error *ret_error);

/* Asks the master whether the grant of the sequencer is valid. SEQUENCER_INVALID: the grant is
 * over, it belongs to another cell, or the text is no sequencer. `ret_token` may be NULL. Restoring
 * a backup revives the grants of the claims in it, and a rollback revives all in its snapshot. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_check_sequencer(struct chubby *cell,
								   const char *sequencer,
								   uint64_t *ret_token,
								   struct chubby_error *ret_error);

#define CHUBBY_OWNER_MAX_BYTES 256

/* Gives later acquires of this handle a text that others can read, such as the number of an order:
 * see chubby_contenders(), and `chubby who`. It is UTF-8; NULL means none. A lock that a multi
 * acquires has none. TOO_LARGE, INVALID_ARGUMENT: the handle keeps its text. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_set_owner(struct chubby_handle *handle,
							     const char *owner,
							     struct chubby_error *ret_error);

enum chubby_wait_flag {
	/* DEADLOCK instead of a wait that would close a circle, which the message names. */
	CHUBBY_REFUSE_DEADLOCK = 1,
	/* The program waits for any one of several locks, and gives this one back at once. Such a
	 * wait is no part of a circle. */
	CHUBBY_PROBE = 2,
};

/* Says how later acquires of this handle wait: one of these flags, or 0. A new handle has 0, unless
 * the connection has the setting "deadlocks". INVALID_ARGUMENT: the handle keeps its flags. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_set_wait_flags(struct chubby_handle *handle,
								  int flags,
								  struct chubby_error *ret_error);

/* A holder of a lock, or a waiter. The library makes it, and later versions may add members. */
struct chubby_contender {
	const char *owner; /* of chubby_set_owner(); "" if there is none, as the next three */
	const char *principal;
	const char *host;
	const char *command;
	uint64_t session;
	uint64_t token; /* its fencing token; 0: it waits */
	int64_t since_unix_ms;
	uint32_t pid;
	enum chubby_mode mode;
};
struct chubby_contenders {
	size_t count;
	struct chubby_contender **items; /* owned; the holders, then the queue in its order */
};
/* Lists who holds the handle's lock and who waits for it; open it with CHUBBY_READ or CHUBBY_WRITE.
 * More than 256 are read in several steps, between which the list may change. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_contenders(
	struct chubby_handle *handle, struct chubby_contenders *ret_contenders,
	struct chubby_error *ret_error);
/* Returns the time that a claim had left when it was listed, or -1 if the contender is not a claim.
 * Pass an item of the list, not a copy of it. */
CHUBBY_API int64_t chubby_contender_claim_left_ms(const struct chubby_contender *contender);
CHUBBY_API void chubby_contenders_free(struct chubby_contenders *contenders);

/* ---- several at once ------------------------------------------------------------------------ */

enum chubby_op_kind {
	/* Guards: conditions that must hold. */
	CHUBBY_GUARD_EXISTS = 1,     /* `path` or `handle` */
	CHUBBY_GUARD_ABSENT = 2,     /* `path` */
	CHUBBY_GUARD_GENERATION = 3, /* of the contents is `number` */
	CHUBBY_GUARD_HOLDER = 4,     /* session `number` holds the lock; 0 with a handle: it does */
	CHUBBY_GUARD_TOKEN = 5,      /* the lock is held under fencing token `number` */
	/* Operations. */
	CHUBBY_OP_CREATE = 6,   /* `path`, `node_kind` (0: file), `data`; EXISTS if it is there */
	CHUBBY_OP_WRITE = 7,    /* `data` are the new contents; `number`: of the old ones, or 0 */
	CHUBBY_OP_DELETE = 8,   /* `number` likewise */
	CHUBBY_OP_ACQUIRE = 9,  /* `handle`, `mode` (0: exclusive); does not wait */
	CHUBBY_OP_RELEASE = 10, /* `handle` */
	/* Kinds of CREATE. NUMBERED appends a number to `path`, which is larger than every earlier
	 * one in the cell. An EPHEMERAL node is deleted when this session has ended and no other
	 * one has it open; from then on the session can expire, like one with a handle.
	 * UNIMPLEMENTED: the cell's upgrade is not finished. */
	CHUBBY_OP_CREATE_NUMBERED = 11,
	CHUBBY_OP_CREATE_EPHEMERAL = 12,
	CHUBBY_OP_CREATE_EPHEMERAL_NUMBERED = 13,
};

/* Decimal digits of the number of a numbered node, with leading zeros. So the names are in the
 * order in which the nodes were made. */
#define CHUBBY_NUMBER_DIGITS 20

/* One guard or operation. Name the node by `path` or by `handle`, and leave unused members zero. */
struct chubby_op {
	enum chubby_op_kind kind;
	const char *path;
	struct chubby_handle *handle;
	uint64_t number;
	const void *data;
	size_t size_bytes;
	enum chubby_kind node_kind;
	enum chubby_mode mode;
};

#define CHUBBY_MULTI_MAX_OPS 64
#define CHUBBY_MULTI_NO_OP ((size_t)-1)

/* Carries out all guards and operations at one instant, or none of them. Guards must stand
 * before operations. Contents are at most 256 KiB each, 768 KiB together. Afterwards the handles
 * hold the locks that the operations acquired. On failure `ret_failed_op` (may be NULL) is the
 * index of the first one that failed, or CHUBBY_MULTI_NO_OP; the code is GUARD_FAILED, or what
 * the operation alone would return. `ret_revision` may be NULL. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_multi(struct chubby *cell,
							 const struct chubby_op *ops, size_t count,
							 uint64_t *ret_revision,
							 size_t *ret_failed_op,
							 struct chubby_error *ret_error);
/* Does the same. ret_numbers[i] is the number of the node that ops[i] made, or 0 if ops[i] is no
 * numbered create. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_multi_numbered(
	struct chubby *cell, const struct chubby_op *ops, size_t count, uint64_t ret_numbers[],
	uint64_t *ret_revision, size_t *ret_failed_op, struct chubby_error *ret_error);

/* ---- the common case ------------------------------------------------------------------------ */

struct chubby_lock;

/* Opens the node, or makes a file if there is none, and acquires its lock. If the node is
 * deleted meanwhile, it is made again. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_lock(
	struct chubby *cell, const char *path, const struct chubby_acquire_options *options,
	struct chubby_lock **ret_lock, struct chubby_error *ret_error);
/* Does the same under a name that others can read: see chubby_set_owner(). */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_lock_as(
	struct chubby *cell, const char *path, const char *owner,
	const struct chubby_acquire_options *options, struct chubby_lock **ret_lock,
	struct chubby_error *ret_error);
/* Acquires the locks of 1 to 64 different paths, or none of them. It takes them one after the
 * other in byte order of the paths, so that callers of this function never wait for each other
 * in a circle. `wait_ms` of the options is for all locks together. ret_locks[i] is the lock of
 * paths[i]. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_lock_all(
	struct chubby *cell, const char *const paths[], size_t count,
	const struct chubby_acquire_options *options, struct chubby_lock *ret_locks[],
	struct chubby_error *ret_error);
/* Acquires an ephemeral lock, for names such as order numbers that are used only briefly. A node
 * that this creates is deleted once it has no holder, waiter or lock-delay. Acquiring takes one
 * request, and so does chubby_unlock(). `owner` may be NULL. `wait_flags` are those of
 * chubby_set_wait_flags(); 0 means the connection's default. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_lock_ephemeral(
	struct chubby *cell, const char *path, const char *owner, int wait_flags,
	const struct chubby_acquire_options *options, struct chubby_lock **ret_lock,
	struct chubby_error *ret_error);
/* Does the same as chubby_lock_all(), with ephemeral locks. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_lock_all_ephemeral(
	struct chubby *cell, const char *const paths[], size_t count,
	const struct chubby_acquire_options *options, struct chubby_lock *ret_locks[],
	struct chubby_error *ret_error);
/* Releases the lock and frees it; NULL is allowed. */
CHUBBY_API void chubby_unlock(struct chubby_lock *lock);
CHUBBY_API uint64_t chubby_lock_token(const struct chubby_lock *lock);
CHUBBY_API const char *chubby_lock_fence_name(const struct chubby_lock *lock);
CHUBBY_API const char *chubby_lock_sequencer(const struct chubby_lock *lock);
CHUBBY_API bool chubby_lock_is_held(const struct chubby_lock *lock);
/* Returns the handle that holds the lock, for chubby_watch() and chubby_set(). It belongs to the
 * lock, which closes it. */
CHUBBY_API struct chubby_handle *chubby_lock_handle(const struct chubby_lock *lock);

/* ---- without waiting ------------------------------------------------------------------------ */

/*
 * Every call that waits also has a form that does not. chubby_X_start() begins the call, and copies
 * what its arguments point to. chubby_X_finish() returns the result, waits for it if it must, and
 * frees the call. In between you can look at the call, wait for it or cancel it.
 *
 * `done` (may be NULL) is called on a thread of the library when finishing does not wait any more;
 * it may finish the call itself. If the call is finished before, `done` is not called. If `done`
 * runs at that moment on another thread, finishing waits for its end.
 *
 *   struct chubby_call *call;
 *   chubby_acquire_start(handle, NULL, on_acquired, context, &call, NULL);
 *   …
 *   if (chubby_acquire_finish(call, &error) == CHUBBY_OK) …
 *
 * _start() fails only on bad arguments, in a forked child, and with CANCELLED after
 * chubby_disconnect() has begun. Then there is no call, and `done` is not called. Finish each call
 * once, or discard it with chubby_call_discard(). chubby_disconnect() ends the remaining calls with
 * CANCELLED, calls their `done`, and frees them. The finishing function of another kind returns
 * INVALID_ARGUMENT, and the call stays unfinished. You may close a handle before its calls are
 * finished: they end, and what they got is given back.
 */
struct chubby_call;
typedef void chubby_done_callback(void *context, struct chubby_call *call);

CHUBBY_API bool chubby_call_is_done(const struct chubby_call *call);
/* Waits at most `wait_ms` (-1: no limit). True: the call is done. A callback that waits delays
 * the other callbacks of its connection. */
CHUBBY_API bool chubby_call_wait(struct chubby_call *call, int64_t wait_ms);
/* Ends the call with CANCELLED, unless it is already done. If the call still gets a lock, that
 * is given back. Other requests that were sent may still take effect. The call must be finished
 * as usual. */
CHUBBY_API void chubby_call_cancel(struct chubby_call *call);
/* Cancels the call, and frees it. Afterwards its callback is not called any more; the callback
 * itself may call this. A lock, a handle or contents that the call got are given back. NULL is
 * allowed. */
CHUBBY_API void chubby_call_discard(struct chubby_call *call);
/* A `done` for event loops, which usually needs no thread for callbacks. It writes the address of
 * the call, as uint64_t, to the descriptor that `context` points to. That int names a pipe with
 * O_NONBLOCK. Keep it, and both ends of the pipe, until the call is finished, discarded or freed.
 * A full pipe drops addresses: after reading PIPE_BUF bytes or more at once, look at all calls. */
CHUBBY_API void chubby_call_notify(void *context, struct chubby_call *call);

#define CHUBBY_START CHUBBY_MUST_USE CHUBBY_API enum chubby_code

CHUBBY_START chubby_open_start(struct chubby *cell, const char *path, int flags,
			       const void *initial, size_t initial_bytes,
			       chubby_done_callback *done, void *context,
			       struct chubby_call **ret_call, struct chubby_error *ret_error);
CHUBBY_START chubby_open_finish(struct chubby_call *call, struct chubby_handle **ret_handle,
				bool *ret_created, struct chubby_error *ret_error);
/* Closes the handle in the background; do not use it any more. NULL is allowed. */
CHUBBY_API void chubby_close_start(struct chubby_handle *handle);

CHUBBY_START chubby_get_start(struct chubby_handle *handle, chubby_done_callback *done,
			      void *context, struct chubby_call **ret_call,
			      struct chubby_error *ret_error);
CHUBBY_START chubby_get_finish(struct chubby_call *call, struct chubby_contents *ret_contents,
			       struct chubby_stat *ret_stat, struct chubby_error *ret_error);
CHUBBY_START chubby_read_start(struct chubby *cell, const char *path, chubby_done_callback *done,
			       void *context, struct chubby_call **ret_call,
			       struct chubby_error *ret_error);
CHUBBY_START chubby_read_finish(struct chubby_call *call, struct chubby_contents *ret_contents,
				struct chubby_stat *ret_stat, struct chubby_error *ret_error);
CHUBBY_START chubby_watch_start(struct chubby_handle *handle, int flags,
				chubby_event_callback *on_event, void *event_context,
				chubby_done_callback *done, void *context,
				struct chubby_call **ret_call, struct chubby_error *ret_error);
CHUBBY_START chubby_watch_finish(struct chubby_call *call, struct chubby_error *ret_error);
/* The call waits for a minute at most, and not at all if `after` is 0; then `count` is 0. */
CHUBBY_START chubby_changes_start(struct chubby *cell, const char *path, int flags, uint64_t after,
				  chubby_done_callback *done, void *context,
				  struct chubby_call **ret_call, struct chubby_error *ret_error);
CHUBBY_START chubby_changes_finish(struct chubby_call *call, struct chubby_changes *ret_changes,
				   struct chubby_error *ret_error);
CHUBBY_START chubby_stat_start(struct chubby_handle *handle, chubby_done_callback *done,
			       void *context, struct chubby_call **ret_call,
			       struct chubby_error *ret_error);
CHUBBY_START chubby_stat_finish(struct chubby_call *call, struct chubby_stat *ret_stat,
				struct chubby_error *ret_error);
CHUBBY_START chubby_set_start(struct chubby_handle *handle, const void *data, size_t size_bytes,
			      uint64_t expected_generation, chubby_done_callback *done,
			      void *context, struct chubby_call **ret_call,
			      struct chubby_error *ret_error);
CHUBBY_START chubby_set_finish(struct chubby_call *call, uint64_t *ret_generation,
			       struct chubby_error *ret_error);
CHUBBY_START chubby_delete_start(struct chubby_handle *handle, chubby_done_callback *done,
				 void *context, struct chubby_call **ret_call,
				 struct chubby_error *ret_error);
CHUBBY_START chubby_delete_finish(struct chubby_call *call, struct chubby_error *ret_error);
CHUBBY_START chubby_delete_if_unused_start(struct chubby_handle *handle, chubby_done_callback *done,
					   void *context, struct chubby_call **ret_call,
					   struct chubby_error *ret_error);
CHUBBY_START chubby_delete_if_unused_finish(struct chubby_call *call,
					    struct chubby_error *ret_error);
CHUBBY_START chubby_read_dir_start(struct chubby_handle *handle, chubby_done_callback *done,
				   void *context, struct chubby_call **ret_call,
				   struct chubby_error *ret_error);
CHUBBY_START chubby_read_dir_finish(struct chubby_call *call, struct chubby_dir *ret_dir,
				    struct chubby_error *ret_error);
CHUBBY_START chubby_get_acl_start(struct chubby_handle *handle, chubby_done_callback *done,
				  void *context, struct chubby_call **ret_call,
				  struct chubby_error *ret_error);
CHUBBY_START chubby_get_acl_finish(struct chubby_call *call, struct chubby_acl *ret_acl,
				   uint64_t *ret_generation, struct chubby_error *ret_error);
CHUBBY_START chubby_set_acl_start(struct chubby_handle *handle, const struct chubby_acl *acl,
				  uint64_t expected_generation, chubby_done_callback *done,
				  void *context, struct chubby_call **ret_call,
				  struct chubby_error *ret_error);
CHUBBY_START chubby_set_acl_finish(struct chubby_call *call, uint64_t *ret_generation,
				   struct chubby_error *ret_error);
CHUBBY_START chubby_acquire_start(struct chubby_handle *handle,
				  const struct chubby_acquire_options *options,
				  chubby_done_callback *done, void *context,
				  struct chubby_call **ret_call, struct chubby_error *ret_error);
CHUBBY_START chubby_acquire_finish(struct chubby_call *call, struct chubby_error *ret_error);
CHUBBY_START chubby_release_start(struct chubby_handle *handle, chubby_done_callback *done,
				  void *context, struct chubby_call **ret_call,
				  struct chubby_error *ret_error);
CHUBBY_START chubby_release_finish(struct chubby_call *call, struct chubby_error *ret_error);
CHUBBY_START chubby_lock_ephemeral_start(struct chubby *cell, const char *path, const char *owner,
					 int wait_flags,
					 const struct chubby_acquire_options *options,
					 chubby_done_callback *done, void *context,
					 struct chubby_call **ret_call,
					 struct chubby_error *ret_error);
/* HANDLE_STALE: the holder deleted the node during the wait; start again. */
CHUBBY_START chubby_lock_ephemeral_finish(struct chubby_call *call, struct chubby_lock **ret_lock,
					  struct chubby_error *ret_error);
/* Opens a file for reading and writing, creates it if it is missing, and acquires its lock, all
 * with one request. `owner` may be NULL. */
CHUBBY_START chubby_open_locked_start(struct chubby *cell, const char *path, const char *owner,
				      const struct chubby_acquire_options *options,
				      chubby_done_callback *done, void *context,
				      struct chubby_call **ret_call,
				      struct chubby_error *ret_error);
CHUBBY_START chubby_open_locked_finish(struct chubby_call *call, struct chubby_lock **ret_lock,
				       struct chubby_error *ret_error);
/* Waits in line for a free slot, for bindings that implement semaphores themselves: see
 * chubby_offer_start(3). `wait_ms`: -1 for as long as the master holds a call, 0 not to wait. */
CHUBBY_START chubby_offer_start(struct chubby *cell, const char *path, uint32_t slots,
				const char *owner, int64_t wait_ms, int64_t waited_ms,
				uint32_t misses, chubby_done_callback *done, void *context,
				struct chubby_call **ret_call, struct chubby_error *ret_error);
/* The slot is 0 if none is offered. UNIMPLEMENTED: the master is older than 0.6. */
CHUBBY_START chubby_offer_finish(struct chubby_call *call, uint32_t *ret_slot,
				 bool *ret_has_older_waiters, struct chubby_error *ret_error);
/* Frees the lock at once, and releases it even if the call is cancelled or times out. If `ret_call`
 * is NULL, there is no call to finish, and `done` is not called. */
CHUBBY_START chubby_unlock_start(struct chubby_lock *lock, chubby_done_callback *done,
				 void *context, struct chubby_call **ret_call,
				 struct chubby_error *ret_error);
/* LOCK_LOST, SESSION_EXPIRED, UNAVAILABLE: the lock was lost earlier, or may have been. */
CHUBBY_START chubby_unlock_finish(struct chubby_call *call, struct chubby_error *ret_error);
CHUBBY_START chubby_contenders_start(struct chubby_handle *handle, chubby_done_callback *done,
				     void *context, struct chubby_call **ret_call,
				     struct chubby_error *ret_error);
CHUBBY_START chubby_contenders_finish(struct chubby_call *call,
				      struct chubby_contenders *ret_contenders,
				      struct chubby_error *ret_error);
CHUBBY_START chubby_check_sequencer_start(struct chubby *cell, const char *sequencer,
					  chubby_done_callback *done, void *context,
					  struct chubby_call **ret_call,
					  struct chubby_error *ret_error);
CHUBBY_START chubby_check_sequencer_finish(struct chubby_call *call, uint64_t *ret_token,
					   struct chubby_error *ret_error);
CHUBBY_START chubby_multi_start(struct chubby *cell, const struct chubby_op *ops, size_t count,
				chubby_done_callback *done, void *context,
				struct chubby_call **ret_call, struct chubby_error *ret_error);
CHUBBY_START chubby_multi_finish(struct chubby_call *call, uint64_t *ret_revision,
				 size_t *ret_failed_op, struct chubby_error *ret_error);
/* Finishes a call of chubby_multi_start() too. */
CHUBBY_START chubby_multi_numbered_finish(struct chubby_call *call, uint64_t ret_numbers[],
					  uint64_t *ret_revision, size_t *ret_failed_op,
					  struct chubby_error *ret_error);

#undef CHUBBY_START

/* ---- claims --------------------------------------------------------------------------------- */

/*
 * A claim holds a lock for a stated time to live, its life. Nothing renews it, and it outlasts the
 * session and the process. Any client of the same principal that knows its path and id can extend
 * or release it. All three calls are idempotent, so repeat them after OUTCOME_UNKNOWN. They are not
 * ordered with other unfinished calls. UNIMPLEMENTED: the cell's upgrade is not finished.
 */
#define CHUBBY_CLAIM_ID_MAX_BYTES 128
#define CHUBBY_CLAIM_LIFE_MIN_MS 1000
#define CHUBBY_CLAIM_LIFE_MAX_MS 604800000

/* Describes a granted claim. It never changes, and stays valid after chubby_disconnect(). */
struct chubby_claim;

/* Creates the node if necessary, and acquires its lock for `life_ms`. Use each `id` for one hold
 * only. If it is NULL, the library generates one, and releases the claim if the call times out or
 * is cancelled. A claim with your own id is never released implicitly. `flags` is CHUBBY_EPHEMERAL
 * or 0. `owner`, `options` and `ret_claim` may be NULL. A claim has no lock-delay, so
 * lock_delay_ms is ignored. BUSY, DEADLINE_EXCEEDED: as for chubby_acquire(). */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_claim(
	struct chubby *cell, const char *path, const char *id, int64_t life_ms, const char *owner,
	int flags, const struct chubby_acquire_options *options, struct chubby_claim **ret_claim,
	struct chubby_error *ret_error);
/* Makes the claim last at least `life_ms` from now. LOCK_LOST: the claim does not hold the lock,
 * or `token` is neither 0 nor its fencing token. `ret_claim` may be NULL. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_claim_extend(struct chubby *cell,
								const char *path, const char *id,
								int64_t life_ms, uint64_t token,
								struct chubby_claim **ret_claim,
								struct chubby_error *ret_error);
/* Ends the claim's hold or wait, and succeeds even if there is no such claim. `ret_released` (may
 * be NULL) tells whether the last attempt of this call found the claim. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_claim_release(struct chubby *cell,
								 const char *path, const char *id,
								 bool *ret_released,
								 struct chubby_error *ret_error);

CHUBBY_API const char *chubby_claim_id(const struct chubby_claim *claim);
CHUBBY_API uint64_t chubby_claim_token(const struct chubby_claim *claim);
CHUBBY_API const char *chubby_claim_sequencer(const struct chubby_claim *claim);
CHUBBY_API const char *chubby_claim_fence_name(const struct chubby_claim *claim);
/* Returns a lower bound of the remaining life, without asking the cell. Later extensions, releases
 * and revocations do not affect the result. */
CHUBBY_API int64_t chubby_claim_left_ms(const struct chubby_claim *claim);
/* True if this id held the lock before chubby_claim() was called: two jobs may be sharing it. */
CHUBBY_API bool chubby_claim_was_held(const struct chubby_claim *claim);
/* Frees the description, but does not release the claim. NULL is allowed. */
CHUBBY_API void chubby_claim_free(struct chubby_claim *claim);

CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_claim_start(
	struct chubby *cell, const char *path, const char *id, int64_t life_ms, const char *owner,
	int flags, const struct chubby_acquire_options *options, chubby_done_callback *done,
	void *context, struct chubby_call **ret_call, struct chubby_error *ret_error);
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_claim_finish(struct chubby_call *call,
								struct chubby_claim **ret_claim,
								struct chubby_error *ret_error);
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_claim_extend_start(
	struct chubby *cell, const char *path, const char *id, int64_t life_ms, uint64_t token,
	chubby_done_callback *done, void *context, struct chubby_call **ret_call,
	struct chubby_error *ret_error);
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_claim_extend_finish(
	struct chubby_call *call, struct chubby_claim **ret_claim, struct chubby_error *ret_error);
/* If `ret_call` is NULL, the release runs in the background, and `done` is not called. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_claim_release_start(
	struct chubby *cell, const char *path, const char *id, chubby_done_callback *done,
	void *context, struct chubby_call **ret_call, struct chubby_error *ret_error);
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_claim_release_finish(
	struct chubby_call *call, bool *ret_released, struct chubby_error *ret_error);

/* ---- recipes -------------------------------------------------------------------------------- */

/*
 * Recipes are made of the calls above. Each has a directory at its `path`, which it makes if only
 * that is missing. They wait by events and in the queues of locks, and go on when the master
 * changes. Their calls block, and have no forms with _start() and _finish().
 *
 * chubby_X_new() asks nobody, and fails only on bad arguments. One thread at a time may use an
 * object, but any thread may call chubby_X_cancel(): then the present call of the object and all
 * later ones return CANCELLED, and what it holds stays held. pthread_cancel() takes effect only
 * after a call. chubby_X_free() does not wait, and gives back in the background what is held; NULL
 * is allowed. Free every object before chubby_disconnect().
 *
 * `options` are those of chubby_acquire(), and may be NULL; the lock is always exclusive. A call
 * with a time limit gives the cell 3 seconds for each answer, so it may return that much later.
 * With chubby_X_handle() you can call chubby_token(), chubby_sequencer(), chubby_is_held() and
 * chubby_watch(), or write a guard. The handle belongs to the object, which closes it.
 */
#define CHUBBY_RECIPE_PATH_MAX_BYTES 900
#define CHUBBY_ADDRESS_MAX_BYTES 1024
#define CHUBBY_SEMAPHORE_MAX_SLOTS 256
#define CHUBBY_JOB_MAX_BYTES 262144
#define CHUBBY_QUEUE_MAX_PAUSE_MS 604800000
#define CHUBBY_QUEUE_PAUSE_DEFAULT (-1)
#define CHUBBY_BARRIER_MAX_COUNT 1000

/* An election: one candidate leads, and everybody can learn its address. */
struct chubby_election;

CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_election_new(
	struct chubby *cell, const char *path, struct chubby_election **ret_election,
	struct chubby_error *ret_error);
/* Waits until this candidate leads, and publishes its address, which is any text (NULL: empty).
 * Candidates lead in the order in which they came. BUSY, DEADLINE_EXCEEDED: another one leads.
 * ALREADY_HELD: this one was elected, and has not resigned. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_election_await(
	struct chubby_election *election, const char *address,
	const struct chubby_acquire_options *options, struct chubby_error *ret_error);
/* Returns the handle of the leader's lock; NULL if this candidate was not elected. */
CHUBBY_API struct chubby_handle *chubby_election_handle(const struct chubby_election *election);
/* Gives up the lead, also one that was lost. Afterwards the object may be a candidate again. */
CHUBBY_API void chubby_election_resign(struct chubby_election *election);
/* Reads the address and the fencing token of the leader, whose lock the master has confirmed during
 * this call. If nobody leads, the token is 0 and the address is empty. Give the address to
 * chubby_contents_free(). */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_election_get_leader(
	struct chubby_election *election, struct chubby_contents *ret_address, uint64_t *ret_token,
	struct chubby_error *ret_error);
/* Does the same, but waits until the token is not `known_token`, for `wait_ms` at most (-1: no
 * limit). With 0 as the token it waits until there is a leader. DEADLINE_EXCEEDED: nothing has
 * changed. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_election_next_leader(
	struct chubby_election *election, uint64_t known_token, int64_t wait_ms,
	struct chubby_contents *ret_address, uint64_t *ret_token, struct chubby_error *ret_error);
CHUBBY_API void chubby_election_cancel(struct chubby_election *election);
CHUBBY_API void chubby_election_free(struct chubby_election *election);

/* A semaphore: at most `slots` users are inside. One object holds one slot. */
struct chubby_semaphore;

CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_semaphore_new(
	struct chubby *cell, const char *path, uint32_t slots,
	struct chubby_semaphore **ret_semaphore, struct chubby_error *ret_error);
/* Gives the locks that the object takes from now on a text, as chubby_set_owner() does. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_semaphore_set_owner(
	struct chubby_semaphore *semaphore, const char *owner, struct chubby_error *ret_error);
/* Waits for a slot, in the order of arrival. Do not call it in a callback of the connection. BUSY,
 * DEADLINE_EXCEEDED: all are taken. INVALID_ARGUMENT: the semaphore was made with another number of
 * slots, and was never resized. ALREADY_HELD: this object has not released its slot. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_semaphore_acquire(
	struct chubby_semaphore *semaphore, const struct chubby_acquire_options *options,
	struct chubby_error *ret_error);
/* Return the slot's number, from 1, and the handle of its lock; 0 and NULL without a slot. Each
 * slot is a lock of its own, so storage must keep the largest fencing token for each slot. */
CHUBBY_API uint32_t chubby_semaphore_slot(const struct chubby_semaphore *semaphore);
CHUBBY_API struct chubby_handle *chubby_semaphore_handle(const struct chubby_semaphore *semaphore);
/* Gives the slot back, also one that was lost. Afterwards the object may acquire again. */
CHUBBY_API void chubby_semaphore_release(struct chubby_semaphore *semaphore);
/* Changes the number of slots, also while they are in use. Nobody is stopped, and nobody enters
 * until fewer are inside. From then on the number that users name does not count. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_semaphore_resize(
	struct chubby_semaphore *semaphore, uint32_t slots, struct chubby_error *ret_error);
/* Reads the number of slots, and how many are taken; after a reduction these may be more.
 * NOT_FOUND: the semaphore was never used. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_semaphore_get_usage(
	struct chubby_semaphore *semaphore, uint32_t *ret_slots, uint32_t *ret_taken,
	struct chubby_error *ret_error);
CHUBBY_API void chubby_semaphore_cancel(struct chubby_semaphore *semaphore);
CHUBBY_API void chubby_semaphore_free(struct chubby_semaphore *semaphore);

/* A queue: each job stays in it until a worker that holds the job's lock has finished it. */
struct chubby_queue;
struct chubby_job;

CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_queue_new(struct chubby *cell, const char *path,
							     struct chubby_queue **ret_queue,
							     struct chubby_error *ret_error);
/* Adds a job. `ret_number` (may be NULL) is larger than that of every earlier job.
 * RESOURCE_EXHAUSTED: the queue is full. OUTCOME_UNKNOWN, CANCELLED: the job may have been
 * added. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_queue_put(struct chubby_queue *queue,
							     const void *data, size_t size_bytes,
							     uint64_t *ret_number,
							     struct chubby_error *ret_error);
/* Waits for the next job that is due, and locks it. Do not call it in a callback of the
 * connection. The job does not depend on `queue`; give it to chubby_job_free(). BUSY,
 * DEADLINE_EXCEEDED: no job is free. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_queue_take(
	struct chubby_queue *queue, const struct chubby_acquire_options *options,
	struct chubby_job **ret_job, struct chubby_error *ret_error);
/* A job is taken if the `lock_mode` of its `stat` is not CHUBBY_FREE. The arguments are valid until
 * the callback returns. */
typedef void chubby_job_callback(void *context, uint64_t number, const char *path,
				 const struct chubby_stat *stat);
/* Calls `on_job` for each job, oldest first, on this thread. The queue may change meanwhile. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_queue_list(struct chubby_queue *queue,
							      chubby_job_callback *on_job,
							      void *context,
							      struct chubby_error *ret_error);
/* Each take of a job is a try. A job that is not consumed pauses for `pause_ms`, and after
 * `max_tries` (0: no limit, the default) it is moved to the dead jobs. CHUBBY_QUEUE_PAUSE_DEFAULT:
 * no pause after the first two tries, then one second, which doubles up to a minute. The cell keeps
 * these settings for all workers. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_queue_set_retries(
	struct chubby_queue *queue, uint32_t max_tries, int64_t pause_ms,
	struct chubby_error *ret_error);
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_queue_get_retries(
	struct chubby_queue *queue, uint32_t *ret_max_tries, int64_t *ret_pause_ms,
	struct chubby_error *ret_error);
/* Reads how often the job at `path`, as chubby_queue_list() gives it, has been taken. `on_job` may
 * call this. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_queue_get_tries(struct chubby_queue *queue,
								   const char *path,
								   uint64_t *ret_tries,
								   struct chubby_error *ret_error);
/* Calls `on_job` for each dead job, in the order of their numbers. Its file was created when the
 * job died, and has its contents. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_queue_list_dead(struct chubby_queue *queue,
								   chubby_job_callback *on_job,
								   void *context,
								   struct chubby_error *ret_error);
/* Moves a dead job to the end of the queue, with its old path and no tries. `ret_number` may be
 * NULL. NOT_FOUND: there is no such dead job. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_queue_retry(struct chubby_queue *queue,
							       uint64_t number,
							       uint64_t *ret_number,
							       struct chubby_error *ret_error);
/* Removes a job, dead or not. If a worker has it, this waits for the end of that try, for `wait_ms`
 * at most (-1: no limit), and comes before all other workers. DEADLINE_EXCEEDED: the try goes on.
 * NOT_FOUND: there is no such job, or that worker has finished it. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_queue_remove(struct chubby_queue *queue,
								uint64_t number, int64_t wait_ms,
								struct chubby_error *ret_error);
CHUBBY_API void chubby_queue_cancel(struct chubby_queue *queue);
CHUBBY_API void chubby_queue_free(struct chubby_queue *queue);

CHUBBY_API uint64_t chubby_job_number(const struct chubby_job *job);
/* Returns how often the job has been taken, this time included. */
CHUBBY_API uint64_t chubby_job_tries(const struct chubby_job *job);
/* The contents belong to the job. */
CHUBBY_API const struct chubby_contents *chubby_job_contents(const struct chubby_job *job);
/* Returns the handle of the job's lock; NULL after chubby_job_release(). */
CHUBBY_API struct chubby_handle *chubby_job_handle(const struct chubby_job *job);
/* Removes the job from the queue, if this worker holds its lock at that instant. So it succeeds
 * once for each job. LOCK_LOST, SESSION_EXPIRED: the job is back in the queue, or another worker
 * has it. NOT_HELD: it was released or consumed before. OUTCOME_UNKNOWN, CANCELLED: it may have
 * been removed. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_job_consume(struct chubby_job *job,
							       struct chubby_error *ret_error);
/* Ends the try as failed: the job's pause begins, or it is moved to the dead jobs. `ret_is_dead`
 * may be NULL. The lock stays until the job is released or freed. After an error, and without this
 * call, the next worker that finds the job does the same. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_job_fail(struct chubby_job *job,
							    bool *ret_is_dead,
							    struct chubby_error *ret_error);
/* Does the same, unless the try is over, and gives the job back. */
CHUBBY_API void chubby_job_release(struct chubby_job *job);
/* Ends the attempt without counting it, for work that was interrupted or never started. The job is
 * available again, without a backoff, once it is released or freed. The call waits through a
 * failover; chubby_job_cancel() interrupts it. After an error the attempt may still count. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_job_return(struct chubby_job *job,
							      struct chubby_error *ret_error);
/* Does the same for a job that no handler has received. Such a return does not count toward moving
 * the job behind the others. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_job_return_unread(
	struct chubby_job *job, struct chubby_error *ret_error);
CHUBBY_API void chubby_job_cancel(struct chubby_job *job);
CHUBBY_API void chubby_job_free(struct chubby_job *job);

/* A barrier: participants wait until `count` of them have arrived. */
struct chubby_barrier;

CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_barrier_new(struct chubby *cell,
							       const char *path, uint32_t count,
							       struct chubby_barrier **ret_barrier,
							       struct chubby_error *ret_error);
/* Names this participant, by at most CHUBBY_OWNER_MAX_BYTES; NULL: it has no name. Those that wait
 * under one name count once, and go on together. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_barrier_set_name(struct chubby_barrier *barrier,
								    const char *name,
								    struct chubby_error *ret_error);
/* A named participant that an opening counted while it was down continues after a restart. By
 * default it does so only until its earlier session ends; with `resume`, for 10 minutes after the
 * opening. A new run that reuses the path and the name within that time then passes alone. */
CHUBBY_API void chubby_barrier_set_resume(struct chubby_barrier *barrier, bool resume);
/* Arrives, and waits for `wait_ms` at most (-1: no limit). The barrier lets `count` participants go
 * on, and is closed for the next ones. A participant whose session has ended does not count, nor
 * does one that has given up. DEADLINE_EXCEEDED: too few came. INVALID_ARGUMENT: others wait there
 * for another number. HANDLE_STALE: the barrier was removed. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_barrier_wait(struct chubby_barrier *barrier,
								int64_t wait_ms,
								struct chubby_error *ret_error);

/* A participant between chubby_barrier_enter() and chubby_barrier_leave(). */
struct chubby_party {
	/* Shows the others that it is inside; may be NULL. Close it if you do not leave. */
	struct chubby_handle *handle;
	uint64_t after, until; /* the instances of its group's files; 0: they are not known */
};
/* Does the same as chubby_barrier_wait(), as the first half of a double barrier. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_barrier_enter(struct chubby_barrier *barrier,
								 int64_t wait_ms,
								 struct chubby_party *ret_party,
								 struct chubby_error *ret_error);
/* Closes the party's handle, and waits until all that have entered with it have done so, or have
 * lost their sessions. After DEADLINE_EXCEEDED it may be called again. If one of them came by
 * chubby_barrier_wait(), all meet at the barrier "leave" below the path instead. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_barrier_leave(struct chubby_barrier *barrier,
								 struct chubby_party *party,
								 int64_t wait_ms,
								 struct chubby_error *ret_error);
CHUBBY_API void chubby_barrier_cancel(struct chubby_barrier *barrier);
CHUBBY_API void chubby_barrier_free(struct chubby_barrier *barrier);

/* Shards: workers divide a fixed number of locks among themselves. They are numbered from 0. */
#define CHUBBY_SHARDS_MAX_COUNT 1024
#define CHUBBY_SHARDS_MAX_WORKERS 1024
#define CHUBBY_WORKER_NAME_MAX_BYTES 100

/* A worker. Unlike other recipes it connects by itself, so that it can replace a session that has
 * expired. Call the functions chubby_shards_set_X() before chubby_shards_run(). */
struct chubby_shards;

/* A shard that this worker holds. The library makes it, and later versions may add members. All of
 * it is valid until the function returns that has got it, also after the shard is lost. */
struct chubby_shard {
	uint32_t number;
	uint64_t token; /* each shard has its own tokens, and needs its own fence */
	const char *sequencer;
	const char *fence_name;
	struct chubby *cell; /* the worker's connection, for further calls; close what you open */
	struct chubby_handle *handle; /* of the lock, for guards; do not watch or close it */
};

enum chubby_shard_state {
	CHUBBY_SHARD_HELD = 0,
	CHUBBY_SHARD_HAND_OVER = 1, /* it is still held: finish the present step, and return */
	CHUBBY_SHARD_LOST = 2,      /* another worker may have it: return at once */
};

typedef void chubby_shard_work(void *context, struct chubby_shard *shard);
typedef void chubby_shard_callback(void *context, enum chubby_shard_state state);
typedef void chubby_shards_log(void *context, const char *message);

CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_shards_new(const char *path, uint32_t shards,
							      struct chubby_shards **ret_shards,
							      struct chubby_error *ret_error);
/* The names of the workers decide which shards each gets. NULL: HOST-PID-RANDOM, as by default.
 * While another worker has the name, this one waits. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_shards_set_name(struct chubby_shards *shards,
								   const char *name,
								   struct chubby_error *ret_error);
/* Sets the owner of the shards' locks: see chubby_set_owner(). NULL: the name, as by default. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_shards_set_address(
	struct chubby_shards *shards, const char *address, struct chubby_error *ret_error);
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_shards_set_lock_delay(
	struct chubby_shards *shards, int64_t lock_delay_ms, struct chubby_error *ret_error);
/* `log` (may be NULL) gets messages for people about what the worker overcomes by itself. It runs
 * on the thread in chubby_shards_run(), and must not block. */
CHUBBY_API void chubby_shards_set_log(struct chubby_shards *shards, chubby_shards_log *log,
				      void *context);
/* Joins the group, and calls `work` for each shard that this worker gets, on a thread of its own.
 * A shard is released when its `work` has returned. If that was not asked to, it is called again
 * after a pause, with a new token. After the session has expired, the worker joins again.
 *
 * Returns OK after chubby_shards_leave(). No `work` runs any more then, nor after a failure.
 * `config` may be NULL, and must not change during the call. INVALID_ARGUMENT: the group has
 * another number of shards. RESOURCE_EXHAUSTED: it is full. UNAVAILABLE: the cell has never
 * answered. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_shards_run(struct chubby_shards *shards,
							      const struct chubby_config *config,
							      chubby_shard_work *work,
							      void *context,
							      struct chubby_error *ret_error);
/* Makes the present run and all later ones hand over their shards, and return. It does not wait.
 * Any thread may call it, but no signal handler. */
CHUBBY_API void chubby_shards_leave(struct chubby_shards *shards);
/* Frees a worker that does not run. NULL is allowed. */
CHUBBY_API void chubby_shards_free(struct chubby_shards *shards);

/* Waits until the work on the shard must stop, for `wait_ms` at most (-1: no limit), and returns
 * its state. A state never goes back to an earlier one. */
CHUBBY_API enum chubby_shard_state chubby_shard_wait(struct chubby_shard *shard, int64_t wait_ms);
/* For work that waits for something else: `on_stop` is called, on any thread, for each state after
 * HELD, also for one that the shard has already. It must neither block nor call these two
 * functions. NULL ends that, and waits for a callback that runs: do so before `context` becomes
 * invalid. */
CHUBBY_API void chubby_shard_on_stop(struct chubby_shard *shard, chubby_shard_callback *on_stop,
				     void *context);
/* Marks this call of `work` as failed; call it before `work` returns. A worker whose work keeps
 * failing on most of its shards temporarily leaves them to the other workers. */
CHUBBY_API void chubby_shard_fail(struct chubby_shard *shard);

/* Computes to which of `shards` shards a key belongs. The key is any bytes, and may be NULL if
 * there are none. It asks nobody, and its result is the same in every version. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_shard_of(const void *key, size_t size_bytes,
							    uint32_t shards, uint32_t *ret_shard,
							    struct chubby_error *ret_error);

/* An assignment computes which member of a group should work on each shard. It asks nobody either.
 * It keeps 8 bytes for each shard and member, so that only new members cost hashes. One thread at a
 * time may use it. */
struct chubby_assignment;

CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_assignment_new(
	uint32_t shards, struct chubby_assignment **ret_assignment, struct chubby_error *ret_error);
/* Sets ret_members[K], for each shard K, to the index of its member in `names`. These are 1 to 1024
 * different names of 1 to 255 bytes. Neither their order nor earlier calls change who gets a shard,
 * and the numbers of shards that the members get differ by one at most. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_assignment_compute(
	struct chubby_assignment *assignment, const char *const names[], size_t count,
	uint32_t ret_members[], struct chubby_error *ret_error);
CHUBBY_API void chubby_assignment_free(struct chubby_assignment *assignment);

/* A data watch: configuration that reloads by itself. Its `path` is a file, and it makes
 * nothing. */
struct chubby_data_watch;

/* `contents` and `stat` are NULL if there is no such file, or if `error` is not NULL. They are
 * valid until the callback returns. */
typedef void chubby_data_callback(void *context, const struct chubby_contents *contents,
				  const struct chubby_stat *stat, const struct chubby_error *error);
/* Reads the file and calls `on_data`, before it returns. Then a thread of this watch calls it with
 * each newer state, also after the file was deleted and made again. A state that was replaced
 * before it could be read is left out. If the file cannot be read any more, `on_data` gets the
 * error once, and the watch tries again each second; only SESSION_EXPIRED ends it. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_data_watch_new(
	struct chubby *cell, const char *path, chubby_data_callback *on_data, void *context,
	struct chubby_data_watch **ret_watch, struct chubby_error *ret_error);
/* Ends the watch, and waits for a callback that runs on another thread. NULL is allowed. */
CHUBBY_API void chubby_data_watch_free(struct chubby_data_watch *watch);

/* ---- key names ------------------------------------------------------------------------------ */

#define CHUBBY_NAME_MAX_BYTES 255

/* Turns any key, such as a URL or a Base64 id, into the name of a node, and returns `ret_name`.
 * Different keys get different names, and the clients in all languages compute the same name. */
CHUBBY_API char *chubby_key_name(const void *key, size_t size_bytes,
				 char ret_name[CHUBBY_NAME_MAX_BYTES + 1]);

/* ---- service discovery ---------------------------------------------------------------------- */

/*
 * The instances of a service register a value, such as their address, in one directory. Both kinds
 * of object outlive sessions, so each connects by itself with `config`. That may be NULL, and must
 * otherwise stay unchanged until the object is freed. `wait_ms` is -1 for no limit.
 */
#define CHUBBY_MEMBER_VALUE_MAX_BYTES 16384

struct chubby_registration;
struct chubby_members;

/* Is told of failures that the object retries. It may run on a thread of the object. */
typedef void chubby_discovery_log(void *context, const char *message);

/* Prepares a registration. `value` is UTF-8 and not empty. If `name` is NULL, it is the key name of
 * the value. Registrations with the same name and value share one entry. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_registration_new(
	const struct chubby_config *config, const char *path, const char *name, const char *value,
	struct chubby_registration **ret_registration, struct chubby_error *ret_error);
CHUBBY_API void chubby_registration_set_log(struct chubby_registration *registration,
					    chubby_discovery_log *log, void *context);
/* Returns when the member is visible. A thread then publishes it again after a lost session or a
 * deletion. BUSY: the name still has another value after `wait_ms`. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_registration_publish(
	struct chubby_registration *registration, int64_t wait_ms, struct chubby_error *ret_error);
/* Withdraws the member, and waits for that as chubby_disconnect() does. NULL is allowed. */
CHUBBY_API void chubby_registration_free(struct chubby_registration *registration);

CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_members_new(const struct chubby_config *config,
							       const char *path,
							       struct chubby_members **ret_members,
							       struct chubby_error *ret_error);
CHUBBY_API void chubby_members_set_log(struct chubby_members *members, chubby_discovery_log *log,
				       void *context);
/* The first call reads the list. Each later one waits until the list has changed, and retries all
 * errors, so it fails only with DEADLINE_EXCEEDED or CANCELLED. The list stays usable then. */
CHUBBY_MUST_USE CHUBBY_API enum chubby_code chubby_members_next(struct chubby_members *members,
								int64_t wait_ms,
								struct chubby_error *ret_error);
/* The list is sorted by name. Its texts are valid until the next chubby_members_next(). */
CHUBBY_API size_t chubby_members_count(const struct chubby_members *members);
CHUBBY_API const char *chubby_members_name(const struct chubby_members *members, size_t index);
CHUBBY_API const char *chubby_members_value(const struct chubby_members *members, size_t index);
/* Any thread may call this. The present and all later waits end with CANCELLED. */
CHUBBY_API void chubby_members_cancel(struct chubby_members *members);
CHUBBY_API void chubby_members_free(struct chubby_members *members);

#ifdef __cplusplus
}
#endif

#endif
