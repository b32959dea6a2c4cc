/* Starts one replica: reads and verifies what is on its disk, replays the log, and then listens. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "replica/address_check.h"
#include "replica/half_closed.h"
#include "replica/replica_internal.h"

/* Pause between two looks whether clients of a former cell have noticed its end. */
#define FORMER_LOOK_NS (50 * NS_PER_MS)
/* The master tracks one copy in a client's cache for each such part of its memory limit. */
#define MEMORY_PER_COPY_BYTES 4096

static void refuse(const char *what, char *trouble, enum error e)
{
	log_error("%s: %s", what, trouble != NULL ? trouble : error_text(e));
	free(trouble);
}

/* Logs what the store says. SQLite reports a quota that is used up as an error of the disk,
 * so look for that. */
static void refuse_store(struct replica *r, const char *what, char *trouble, enum error e)
{
	char *found = NULL;

	refuse(what, trouble, e);
	if (e == ERROR_STORAGE_IO && store_probe(r->config->data, &found) == ERROR_STORAGE_FULL) {
		log_error("%s", found);
		e = ERROR_STORAGE_FULL;
	}
	free(found);
	r->disk_full = e == ERROR_STORAGE_FULL;
}

static struct engine *make_engine(const struct replica *r)
{
	const struct store_identity *id = r->identity;
	/* The address where it listens, whatever the members were told. */
	const char *here = r->config->listen == NULL ? replica_own_member(r)->address : NULL;
	const uint64_t copies = r->resources.latest.memory_limit_bytes / MEMORY_PER_COPY_BYTES;
	struct engine_config c = {
		.self = id->self,
		.cell =
			{
				.cell_id_high = id->cell_id_high,
				.cell_id_low = id->cell_id_low,
				.name = bytes_of_text(id->cell_name),
			},
		/* Without certificates no client can show who it is. */
		.access = {.open = r->config->tls == NULL, .own_uid = getuid()},
		.cache_limits.copies = copies < MASTER_COPIES_MAX ? (uint32_t)copies
								  : MASTER_COPIES_MAX,
		.audit = r->audit != NULL,
		.version = PROJECT_VERSION,
		.advertise = r->config->advertise != NULL ? r->config->advertise : here,
		.lease_ns = r->config->lease_ms * NS_PER_MS,
		.heartbeat_ns = r->config->heartbeat_ms * NS_PER_MS,
		.drift_ppm = (int32_t)r->config->drift_ppm,
		.stand_back = r->config->stand_back,
		.first_format = id->format <= STORE_SCHEMA_FIRST,
		.member_count = id->member_count,
	};

	for (uint32_t i = 0; i < id->member_count; i++)
		c.members[i] = (struct engine_member){
			.replica = id->members[i].replica,
			.incarnation = id->members[i].incarnation,
			.address = id->members[i].address,
			.peer_address = id->members[i].peer_address,
		};
	return engine_new(&c);
}

/* Applies what the log holds beyond the stored state, up to the stored watermark. */
static enum error replay(struct replica *r, struct slot chosen, char **ret_trouble)
{
	while (engine_applied(r->engine).n < chosen.n) {
		struct slot next = slot_next(engine_applied(r->engine));
		struct store_slots slots = {0};
		enum error e = store_read_log(r->store, next, chosen, REPLAY_CHUNK_BYTES, &slots);

		if (e == ERROR_OK && (slots.count == 0 || slots.entries[0].slot.n != next.n))
			e = ERROR_STORAGE_CORRUPT;
		if (e != ERROR_OK) {
			*ret_trouble = mem_format("log.db cannot be replayed from slot %llu: %s",
						  (unsigned long long)next.n, error_text(e));
			store_slots_release(&slots);
			return e;
		}
		for (uint32_t i = 0; i < slots.count; i++)
			engine_replay(r->engine, slots.entries[i].slot, slots.entries[i].value);
		replica_flush_all(r);
		store_slots_release(&slots);
	}
	return ERROR_OK;
}

/* Finds out who votes, when there is no state, from what the log keeps about it. */
static enum error read_members(struct replica *r, const struct paxos_durable *durable,
			       const char *why, char **ret_trouble)
{
	struct slot next = slot_next(durable->trimmed);
	struct buffer members;
	enum error e = store_members(r->store, &members, ret_trouble);

	if (e == ERROR_OK)
		engine_load_without_state(r->engine, durable->chosen, buffer_view(&members), why);
	buffer_release(&members);
	while (e == ERROR_OK && next.n <= durable->chosen.n) {
		struct store_slots slots = {0};

		e = store_read_log(r->store, next, durable->chosen, REPLAY_CHUNK_BYTES, &slots);
		if (e == ERROR_OK && slots.count == 0)
			e = ERROR_STORAGE_CORRUPT;
		for (uint32_t i = 0; e == ERROR_OK && i < slots.count; i++) {
			next = slot_next(slots.entries[i].slot);
			engine_read_change(r->engine, slots.entries[i].slot,
					   slots.entries[i].value);
		}
		store_slots_release(&slots);
		if (e != ERROR_OK)
			*ret_trouble = mem_format("log.db cannot be read from slot %llu: %s",
						  (unsigned long long)next.n, error_text(e));
	}
	return e;
}

/* Loads the state. STORAGE_CORRUPT: the log does not lead from the state to `chosen`. Any other
 * error: the disk fails. */
static enum error load_state(struct replica *r, const struct paxos_durable *durable,
			     char **ret_trouble)
{
	struct cell *cell = NULL;
	struct slot applied;
	enum error e = store_load(r->store, &cell, &applied, ret_trouble);

	if (e == ERROR_STORAGE_CORRUPT) {
		/* The log is whole, with all that this replica accepted and promised,
		 * so the replica goes on as an acceptor. */
		log_error("%s; this replica votes, and takes the state of another one",
			  *ret_trouble);
		char *why = *ret_trouble;

		*ret_trouble = NULL;
		e = read_members(r, durable, why, ret_trouble);
		free(why);
		return e;
	}
	if (e != ERROR_OK)
		return e;
	if (store_damage(r->store) != NULL)
		log_warning("%s; the state is rebuilt", store_damage(r->store)->found);
	engine_load(r->engine, cell, applied);
	return replay(r, durable->chosen, ret_trouble);
}

/* Ends a start that the disk prevents: a later start may succeed. */
static bool start_failed(struct replica *r, struct paxos_recovered *recovered, char *trouble,
			 enum error e)
{
	for (uint32_t i = 0; i < recovered->tail_count; i++)
		value_unref(recovered->tail[i].value);
	free(recovered->tail);
	refuse_store(r, "cannot read the state", trouble, e);
	return false;
}

static bool start_engine(struct replica *r)
{
	struct paxos_recovered recovered = {0};
	char *trouble = NULL;
	uint64_t seed;
	enum error e = store_recover(r->store, &recovered, &trouble);

	if (e != ERROR_OK) {
		refuse_store(r, "cannot read the log", trouble, e);
		return false;
	}
	r->engine = make_engine(r);
	engine_resources_set(r->engine, &r->resources.latest);
	if (recovered.memory != PAXOS_MEMORY_LOST) {
		if (trouble != NULL)
			log_warning("%s", trouble);
		free(trouble);
		if (recovered.memory != PAXOS_MEMORY_WHOLE && r->config->trust_last_write) {
			log_warning("what may be missing is taken for what was never acknowledged, "
				    "as --trust-last-write says");
			recovered.memory = PAXOS_MEMORY_WHOLE;
		}
		trouble = NULL;
		e = load_state(r, &recovered.durable, &trouble);
	}
	if (e == ERROR_STORAGE_CORRUPT)
		recovered.memory = PAXOS_MEMORY_LOST;
	else if (e != ERROR_OK)
		return start_failed(r, &recovered, trouble, e);
	clock_random_bytes(&seed, sizeof(seed));
	engine_start(r->engine, replica_time(), &recovered, trouble, seed);
	if (recovered.memory == PAXOS_MEMORY_LOST)
		log_error("%s; this replica may have forgotten what it promised or accepted, and "
			  "takes no part until it is replaced",
			  engine_trouble(r->engine));
	free(trouble);
	free(recovered.tail);
	return true;
}

/* Reports damaged files, those of earlier starts too, until somebody has removed them. */
static void report_damage(struct replica *r)
{
	char *notice = store_damaged_files_notice(r->config->data, &r->damage_set_aside);

	if (notice != NULL)
		log_warning("%s", notice);
	replica_damage_notice(r, notice);
	free(notice);
}

/* Reports an address at which the others do not find this replica: no other one knows why. */
static void report_address(struct replica *r)
{
	char *trouble = address_check(r->config, r->identity);

	if (trouble != NULL)
		log_warning("%s", trouble);
	engine_hidden_set(r->engine, trouble);
	free(trouble);
}

/* Returns the setting, or else the address with which the cell was made. */
static const char *either(const char *set, const char *made)
{
	return set != NULL ? set : made;
}

static const char *socket_to_open(const struct config *c)
{
	if (!config_omits_socket(c))
		return c->listen_unix;
	log_warning("the socket %s is omitted, because its file system is read-only; if local "
		    "clients need it, mount a writable volume at its directory",
		    c->listen_unix);
	return NULL;
}

static bool start_net(struct replica *r)
{
	const struct store_identity *id = r->identity;
	const struct store_member *own = replica_own_member(r);
	struct web_config web = {
		.address = either(r->config->listen_web, own->web_address),
		.beyond_loopback = r->config->insecure_plaintext_beyond_loopback ||
				   r->config->plaintext_web_beyond_loopback,
		.metrics_only = r->config->web_pages == CONFIG_WEB_METRICS,
		.local_page = r->config->web_pages == CONFIG_WEB_LOCAL,
		.tls = r->config->tls_web ? r->config->tls : NULL,
	};
	struct net_config c = {
		.self =
			{
				.protocol = CODEC_PROTOCOL,
				.cell_id_high = id->cell_id_high,
				.cell_id_low = id->cell_id_low,
				.replica = id->self,
				.incarnation = id->incarnation,
				.format = ENGINE_FORMAT,
			},
		.format = engine_format(r->engine),
		.listen_client = either(r->config->listen, own->address),
		.listen_peer = either(r->config->listen_peer, own->peer_address),
		.tls = r->config->tls,
		.listen_unix = socket_to_open(r->config),
		.tls_peer = r->config->tls_peer,
		.tls_refuse_in_handshake = r->config->tls_refuse_in_handshake,
		.insecure_plaintext_beyond_loopback = r->config->insecure_plaintext_beyond_loopback,
		.lease_ns = r->config->lease_ms * NS_PER_MS,
	};
	char *trouble = NULL;
	uint32_t member_count;
	const struct engine_member *members = engine_members(r->engine, &member_count);
	enum error e;

	for (uint32_t i = 0; i < member_count; i++) {
		const struct engine_member *m = &members[i];

		if (!engine_speaks_with(r->engine, m->replica))
			continue;
		c.peers[c.peer_count++] = (struct net_peer_config){m->replica, m->peer_address,
								   m->incarnation};
		frame_begin(r, m->replica);
	}
	e = net_open(&c, &r->net, &trouble);
	if (e != ERROR_OK) {
		refuse("cannot start", trouble, e);
		return false;
	}
	net_certificates_review(r->net, bytes_of_text(id->cell_name), replica_client_address(r),
				replica_peer_address(r));
	replica_update_peers(r);
	web_close(r->web);
	r->web = NULL;
	if (web.address[0] == '\0')
		return true;
	web.certificates = net_certificates(r->net);
	e = web_open(&web, &r->web, &trouble);
	if (e != ERROR_OK)
		refuse("cannot start", trouble, e);
	return e == ERROR_OK;
}

static void start_audit(struct replica *r)
{
	struct audit_config c = {
		.path = r->config->audit_log,
		.keep = (uint32_t)r->config->audit_keep,
		.replica = r->identity->self,
	};

	if (c.path != NULL)
		r->audit = audit_open(&c);
}

/* ---- a new cell in the place of a former one ------------------------------------------------ */

/* Counts the clients of a former cell at all replicas, since all replicas of a test environment may
 * be on this machine. Reading a table takes the kernel milliseconds, so each is read once. */
static uint32_t former_clients(const struct replica *r)
{
	static const char *const tables[] = {"/proc/net/tcp", "/proc/net/tcp6"};
	const struct store_identity *id = r->identity;
	struct address addresses[MEMBERS_MAX];
	uint32_t count = 0, address_count = 0;

	for (uint32_t i = 0; i < id->member_count; i++) {
		const char *address = id->members[i].address;

		if (replica_equal(id->members[i].replica, id->self))
			address = either(r->config->listen, address);
		if (address_parse(bytes_of_text(address), &addresses[address_count]) == NULL)
			address_count++;
	}
	for (size_t i = 0; i < sizeof(tables) / sizeof(tables[0]); i++) {
		FILE *table = fopen(tables[i], "re");

		if (table != NULL) {
			count += half_closed_count(table, addresses, address_count);
			fclose(table);
		}
	}
	return count;
}

/* Waits for clients of a former cell that have not noticed its end, until the longest lease is over
 * that they may have. False: the process was asked to stop. */
static bool await_former_clients(struct replica *r)
{
	const struct timespec pause = {.tv_nsec = FORMER_LOOK_NS};
	int64_t age_ns = (clock_wall_unix_ms() - r->identity->created_unix_ms) * NS_PER_MS;
	int64_t until_ns = clock_now_ns() + CELL_SESSION_LEASE_MAX_NS - age_ns;
	bool logged = false;
	sigset_t ends;
	uint32_t count;

	sigemptyset(&ends);
	sigaddset(&ends, SIGTERM);
	sigaddset(&ends, SIGINT);
	while (store_is_untouched(r->store) && clock_now_ns() < until_ns &&
	       (count = former_clients(r)) > 0) {
		if (!logged) {
			log_warning(
				"this cell is new, and %u clients have not closed their "
				"connection to a former one at its addresses: they may hold its "
				"locks, so this replica waits until they close it, %lld s at "
				"most",
				count, (long long)((until_ns - clock_now_ns()) / NS_PER_S + 1));
			service_wait("Waits for clients of a former cell to notice its end.");
		}
		logged = true;
		if (sigtimedwait(&ends, NULL, &pause) > 0) {
			r->stop_asked = true;
			return false;
		}
	}
	return true;
}

/* Logs the gRPC version and the setting that together decide which advisories apply. */
static void report_grpc(const struct replica *r)
{
	char *version = net_grpc_version();

	log_info("gRPC %s, tls-refuse-in-handshake = %s", version,
		 r->config->tls_refuse_in_handshake ? "yes" : "no");
	free(version);
}

/* ---- all of it ------------------------------------------------------------------------------ */

bool replica_start(struct replica *r)
{
	struct store_options options = {.keep_slots = (uint64_t)r->config->keep_slots,
					.distrust_copies = true,
					.distrust_disk = r->config->distrust_disk};
	struct store_callbacks callbacks = replica_store_callbacks(r);
	char *trouble = NULL;
	enum error e = store_open(r->config->data, &options, &r->store, &trouble);

	if (e == ERROR_NOT_FOUND) {
		log_error(
			"%s holds no replica. With the setting new-cell it waits for `chubby cell "
			"init`; or `chubbyd init` makes the directories of a new cell, once. To a "
			"cell that runs, `chubby member add` admits a new "
			"replica, `chubby member replace` a new disk of an old one; both print "
			"the `chubbyd join` command that makes the directory. A member that lost "
			"its disk comes back by itself with --join",
			r->config->data);
		free(trouble);
		return false;
	}
	if (e != ERROR_OK) {
		refuse_store(r, r->config->data, trouble, e);
		return false;
	}
	staging_remove(r->config->data);
	/* With its record, a replica that lost its store would be given an empty one again. */
	e = store_blank_remove(r->config->data, &trouble);
	if (e != ERROR_OK) {
		refuse_store(r, r->config->data, trouble, e);
		return false;
	}
	r->identity = store_identity(r->store);
	trouble = clock_start_trouble(r->identity->created_unix_ms);
	if (trouble != NULL) {
		refuse("cannot start", trouble, ERROR_INTERNAL);
		return false;
	}
	if (!await_former_clients(r))
		return false;
	clock_watch_init(&r->clock_watch);
	resources_init(&r->resources, r->config);
	start_audit(r);
	if (!start_engine(r))
		return false;
	report_damage(r);
	meters_begin(r->meters, PROJECT_VERSION);
	if (!start_net(r))
		return false;
	e = store_start(r->store, &callbacks, &trouble);
	if (e != ERROR_OK) {
		refuse(r->config->data, trouble, e);
		return false;
	}
	report_address(r);
	report_grpc(r);
	worker_start(&r->reader, replica_reader_main, r);
	worker_start(&r->snapshots, replica_snapshots_main, r);
	r->backups = backups_start(r);
	log_info("replica %u of cell %s, clients on %s, peers on %s, revision %llu",
		 r->identity->self.n, r->identity->cell_name,
		 either(r->config->listen, replica_own_member(r)->address),
		 either(r->config->listen_peer, replica_own_member(r)->peer_address),
		 (unsigned long long)cell_meta(engine_cell(r->engine))->revision.n);
	return true;
}
