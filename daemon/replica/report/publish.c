/* Shows the state of this replica, and of its cell:
 * to `chubby status`, on the web pages, and to systemd. */
#include "replica/replica_internal.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/resource.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "replica/report/metrics.h"
#include "wire/path.h"
#include "replica/board/board_lookup.h"

/* Pause between two steps of a board, and between two boards. The time that the last board took is
 * added to the second one. */
#define BOARD_PAUSE_NS (10 * NS_PER_MS)
#define BOARD_REST_NS (1 * NS_PER_S)

static uint64_t resident_bytes(void)
{
	unsigned long long pages = 0, resident = 0;
	FILE *f = fopen("/proc/self/statm", "re");

	if (f == NULL)
		return 0;
	if (fscanf(f, "%llu %llu", &pages, &resident) != 2)
		resident = 0;
	fclose(f);
	return resident * (uint64_t)sysconf(_SC_PAGESIZE);
}

/* The reply borrows from `h`. */
static void add_certificates(const struct tls_health *h, struct reply *reply)
{
	const struct tls_trust *trust = &h->peer_trust;

	reply->status.certificate_until_unix_s = clock_wall_unix_ms() / 1000 +
						 time_earlier(h->expiry[TLS_CLIENTS].left_s,
							      h->expiry[TLS_PEERS].left_s);
	reply->status.certificates = (struct wire_certificates){
		.are_judged = true,
		.are_old = h->age >= CREDENTIALS_OLD,
		.are_due = h->age >= CREDENTIALS_LAST_DAYS,
		.client_fault = bytes_of_text(h->fault[TLS_CLIENTS]),
		.peer_fault = bytes_of_text(h->fault[TLS_PEERS]),
		.shared_root = bytes_of_text(h->shared_root),
		.peer_issuers = {trust->issuers.bytes, trust->issuers.size},
		.peer_authorities = {trust->authorities.bytes, trust->authorities.size},
	};
}

/* Adds what `chubby doctor` wants to know about the machine. */
static void add_machine(struct replica *r, struct reply *reply)
{
	struct statvfs disk;
	struct rlimit files;
	int lowest = open("/", O_PATH | O_CLOEXEC);

	reply->status.now_unix_ms = clock_wall_unix_ms();
	reply->status.write_us = (uint32_t)(slow_longest_write_ns(r) / NS_PER_US);
	reply->status.turn_us = (uint32_t)(slow_longest_turn_ns(r) / NS_PER_US);
	reply->status.lease_ns = r->config->lease_ms * NS_PER_MS;
	reply->status.damage_set_aside = r->damage_set_aside;
	reply->status.status_page_open = web_page_is_open(r->web);
	reply->status.no_backup_schedule = r->config->backup_directory == NULL;
	if (r->backups != NULL)
		reply->status.backup_failures = backups_figures(r->backups).failures_now;
	if (statvfs(r->config->data, &disk) == 0) {
		reply->status.disk_free_bytes = (uint64_t)disk.f_bavail * disk.f_frsize;
		reply->status.disk_bytes = (uint64_t)disk.f_blocks * disk.f_frsize;
	}
	/* The lowest free number is about how many files are open;
	 * counting them would take long. */
	if (getrlimit(RLIMIT_NOFILE, &files) == 0 && files.rlim_cur < UINT32_MAX) {
		reply->status.open_files_max = (uint32_t)files.rlim_cur;
		reply->status.open_files = lowest >= 0 ? (uint32_t)lowest
						       : reply->status.open_files_max;
	}
	if (lowest >= 0)
		close(lowest);
}

static void add_links(struct replica *r, struct engine_status *status)
{
	for (uint32_t i = 0; i < status->reply.status.replica_count; i++) {
		const char *trouble = net_peer_trouble(r->net, status->replicas[i].id);

		const char *strays = net_peer_strays(r->net, status->replicas[i].id);

		if (trouble != NULL)
			status->replicas[i].link_trouble = bytes_of_text(trouble);
		if (strays != NULL)
			status->replicas[i].reached_at = bytes_of_text(strays);
	}
}

/* Applies the client port's check for ListSessions, which requires the role "look". It reads this
 * replica's copy of the ACLs, so it does not need a quorum. */
static bool may_view(void *context, struct bytes principal)
{
	const struct master *master = context;
	const struct request request = {.kind = MESSAGE_LIST_SESSIONS, .principal = principal};
	char why[WIRE_TEXT_MAX_BYTES];
	struct reply refusal;

	return master != NULL && !master_refuses(master, &request, &refusal, why);
}

void replica_status(struct replica *r, struct net_call call, const struct request *request)
{
	const struct master *master = engine_master(r->engine);
	struct wire_znode_root roots[WIRE_ZNODE_ROOTS_MAX];
	struct wire_principal principals[WIRE_PRINCIPALS_MAX];
	struct principals_report *report = NULL;
	struct tls_health certificates;
	struct engine_status status;

	engine_status(r->engine, replica_time(), request, &status);
	if (status.reply.error == ERROR_OK) {
		status.reply.status.resident_bytes = resident_bytes();
		add_machine(r, &status.reply);
		add_links(r, &status);
		if (net_certificate_health(r->net, &certificates))
			add_certificates(&certificates, &status.reply);
		/* Replicas may ask for the status without a role. */
		report = replica_status_principals(r,
						   may_view(engine_master(r->engine),
							    request->principal),
						   principals, &status.reply);
		status.reply.status.listens_at = bytes_of_text(replica_listens_at(r));
		status.reply.status.roots = roots;
		if (master != NULL)
			status.reply.status.root_count = master_znode_roots(master,
									    request->principal,
									    roots);
	}
	net_reply(r->net, call, &status.reply);
	free(report);
}

/* ---- notices -------------------------------------------------------------------------------- */

/* Shows the most important notice: damaged files come before a certificate that ends soon, and that
 * before the clock and the limit of open files. */
static void show_notice(struct replica *r)
{
	if (r->damage_notice == NULL)
		engine_notice_set(r->engine, r->machine_trouble, r->machine_notice);
	else if (r->log_damaged)
		engine_notice_set(r->engine, WIRE_TROUBLE_LOG_DAMAGED, r->damage_notice);
	else
		engine_notice_set(r->engine, WIRE_TROUBLE_FILES_SET_ASIDE, r->damage_notice);
}

void replica_damage_notice(struct replica *r, const char *notice)
{
	free(r->damage_notice);
	r->damage_notice = notice != NULL ? mem_strdup(notice) : NULL;
	show_notice(r);
}

static void look_at_machine(struct replica *r)
{
	char *shortage = net_descriptor_notice(r->net);

	resources_turn(&r->resources, r->config, r->identity, clock_now_ns());
	engine_resources_set(r->engine, &r->resources.latest);
	net_memory_limit_set(r->net, r->resources.latest.memory_limit_bytes);
	slow_disk_report(r);
	replica_log_health(r);
	free(r->machine_notice);
	r->machine_notice = net_certificate_notice(r->net);
	r->machine_trouble = r->machine_notice != NULL ? WIRE_TROUBLE_CERTIFICATE
						       : WIRE_TROUBLE_CLOCK;
	if (r->machine_notice == NULL)
		r->machine_notice = clock_watch_notice(&r->clock_watch);
	if (r->machine_notice == NULL && shortage != NULL) {
		r->machine_notice = shortage;
		r->machine_trouble = WIRE_TROUBLE_OTHER;
	} else {
		free(shortage);
	}
	show_notice(r);
}

/* ---- the web pages' snapshot ---------------------------------------------------------------- */

static const char *state_name(enum wire_replica_state state)
{
	static const char *const names[] = {"unknown", "starting", "follower", "candidate",
					    "master",  "lost",     "failed"};

	return names[state];
}

static void text_keep(char *to, size_t size, struct bytes from)
{
	struct bytes shown = text_shown(from, size - 1);

	snprintf(to, size, "%.*s", (int)shown.size, (const char *)shown.data);
}

static void publish_certificates(const struct replica *r, struct web_snapshot *s)
{
	struct tls_health h;

	s->encrypted = net_certificate_health(r->net, &h);
	for (int port = 0; s->encrypted && port < 2; port++)
		s->certificates[port] = (struct web_certificate){h.expiry[port],
								 h.fault[port][0] != '\0'};
}

static void publish_health(const struct replica *r, const struct wire_stall *stall,
			   struct web_snapshot *s)
{
	s->why_unhealthy = engine_why_unhealthy(r->engine);
	s->why_unready = engine_why_unready(r->engine, clock_now_ns());
	if (stall->cause == WIRE_STALL_NONE)
		return;
	s->stall.cause = wire_stall_name(stall->cause);
	s->stall.suspect = stall->suspect.n;
	s->stall.lasted_ns = stall->lasted_ns;
	text_keep(s->stall.message, sizeof(s->stall.message), stall->message);
}

static void publish_capacity(const struct replica *r, struct web_snapshot *s)
{
	const struct cell_space space = cell_space(engine_cell(r->engine));

	s->usage_bytes = space.usage_bytes;
	s->capacity_bytes = space.capacity_bytes;
}

/* Shows the members as `chubby status` does. */
static void publish_members(const struct replica *r, struct web_snapshot *s)
{
	const struct request question = {.kind = MESSAGE_STATUS};
	struct engine_status status;

	engine_status(r->engine, replica_time(), &question, &status);
	publish_health(r, &status.reply.status.stall, s);
	s->master = status.reply.status.master.n;
	s->tolerates = status.reply.status.tolerates;
	s->member_count = status.reply.status.replica_count;
	for (uint32_t i = 0; i < s->member_count; i++) {
		const struct wire_replica_status *from = &status.replicas[i];
		struct web_member *to = &s->members[i];

		to->replica = from->id.n;
		text_keep(to->address, sizeof(to->address), from->address);
		text_keep(to->version, sizeof(to->version), from->version);
		text_keep(to->trouble, sizeof(to->trouble), from->trouble);
		snprintf(to->state, sizeof(to->state), "%s", state_name(from->state));
		to->voting = from->voting;
		to->takes_part = from->state == WIRE_REPLICA_FOLLOWER ||
				 from->state == WIRE_REPLICA_CANDIDATE ||
				 from->state == WIRE_REPLICA_MASTER;
		to->revision = from->revision;
		to->lag_slots = s->chosen_slot > from->chosen_slot
					? s->chosen_slot - from->chosen_slot
					: 0;
		to->silent_ns = from->heard_ns_ago;
		to->disk_write_ns = from->disk_write_ns;
		to->disk_slow = from->disk_write_ns >= WIRE_DISK_SLOW_NS;
		to->disk_hung = from->disk_hung;
		to->round_trip_ns = (int64_t)from->round_trip_us * NS_PER_US;
	}
}

static void publish_meters(const struct replica *r, const struct store_counters *disk,
			   struct web_snapshot *s)
{
	const struct meters *m = r->meters;
	const struct cell *cell = engine_cell(r->engine);
	struct cell_lock_totals locks = cell_lock_totals(cell);

	s->locks_held = locks.held;
	s->lock_waiters = locks.waiters;
	s->applied_entries = m->entries;
	s->claims = cell_claim_count(cell);
	/* The master logs the claim clock every second, so followers know this time too. */
	if (cell_meta(cell)->restore_wait.until_ms != 0)
		s->restore_wait_ms = time_later(cell_meta(cell)->restore_wait.until_ms -
							cell_meta(cell)->claim_clock_ms,
						1);
	s->times = m->times;
	s->times.log_sync = disk->log_sync;
	s->event_count = m->event_count;
	memcpy(s->events, m->events, sizeof(s->events));
}

void replica_publish(struct replica *r)
{
	const struct paxos *paxos = engine_paxos(r->engine);
	const struct cell *cell = engine_cell(r->engine);
	struct store_counters disk;
	struct net_counters traffic;
	const char *notice;
	struct web_snapshot s = {
		.replica = r->identity->self.n,
		.healthy = engine_takes_part(r->engine),
		.epoch = cell_meta(cell)->epoch.n,
		.revision = cell_meta(cell)->revision.n,
		.chosen_slot = paxos_chosen(paxos).n,
		.nodes = cell_node_count(cell),
		.sessions = cell_session_count(cell),
		.znodes = cell_znode_count(cell),
		.guests = cell_guest_count(cell),
		.published_ns = clock_now_ns(),
		.version = PROJECT_VERSION,
		.directory = r->config->data,
	};

	look_at_machine(r);
	principals_tick(net_principals(r->net), clock_wall_unix_ms() / 1000);
	if (r->web == NULL)
		return;
	notice = engine_notice(r->engine);
	store_counters(r->store, &disk);
	net_counters(r->net, &traffic);
	snprintf(s.cell, sizeof(s.cell), "%s", r->identity->cell_name);
	snprintf(s.state, sizeof(s.state), "%s", state_name(engine_state(r->engine)));
	snprintf(s.trouble, sizeof(s.trouble), "%s", notice != NULL ? notice : "");
	s.requests = traffic.requests;
	if (r->backups != NULL) {
		struct backup_figures backups = backups_figures(r->backups);

		s.backup_unix_ms = backups.good_unix_ms;
		s.backup_bytes = backups.good_bytes;
		s.backup_failing = backups.failures_now > 0;
		if (r->config->backup_directory != NULL)
			s.backup_every_s = r->config->backup_every_s;
	}
	publish_certificates(r, &s);
	publish_capacity(r, &s);
	publish_members(r, &s);
	meters_master(r->meters, (struct replica_id){s.master});
	publish_meters(r, &disk, &s);
	wait_survey_turn(&r->wait_survey, cell, engine_master(r->engine),
			 r->config->wait_alert_directories, clock_wall_unix_ms());
	if (s.master == s.replica)
		survey_turn(&r->survey, cell, clock_now_ns());
	else
		survey_release(&r->survey);
	replica_publish_principals(r, &s.principals);
	replica_metrics(r, &s.principals, &s.metrics);
	web_publish(r->web, &s);
	web_review_roles(r->web, may_view, engine_master(r->engine));
}

/* ---- the web page's board ------------------------------------------------------------------- */

/* With certificates, other machines get no history, and this one only what ACLs leave to all.
 * Without them, a history goes as far as the port for clients, where everybody may read it. */
static bool make_answer(void *context, const struct web_question *q, struct buffer *ret_text)
{
	const struct replica *r = context;
	struct master *master = engine_master(r->engine);
	const struct board_source from = {
		.cell = engine_cell(r->engine),
		.master = master != NULL && master_serving(master) ? master : NULL,
		.at = {.now_ns = clock_now_ns(), .wall_unix_ms = clock_wall_unix_ms()},
	};
	enum board_reveal reveal = r->config->tls != NULL ? BOARD_REVEAL_PUBLIC : BOARD_REVEAL_ALL;

	if (web_page_is_open(r->web) &&
	    (r->config->tls != NULL || !r->config->insecure_plaintext_beyond_loopback))
		reveal = BOARD_REVEAL_NONE;
	/* The role "look" may read every history on the client port too. */
	if (web_is_authenticated(r->web))
		reveal = BOARD_REVEAL_ALL;
	return board_lookup(&from, q, reveal, ret_text);
}

void replica_board_turn(struct replica *r, int64_t now_ns)
{
	int64_t began_ns;
	struct buffer text;

	web_answer_lookup(r->web, make_answer, r);
	if (!web_watched(r->web, now_ns)) {
		/* A page that is opened later must not begin with an old board. */
		if (r->board != NULL)
			web_board(r->web, &(struct buffer){0});
		board_free(r->board);
		r->board = NULL;
		r->board_at_ns = TIME_NEVER;
		return;
	}
	if (r->board == NULL) {
		r->board = board_new();
		r->board_began_ns = now_ns;
	} else if (now_ns < r->board_at_ns) {
		return;
	}
	began_ns = clock_now_ns();
	if (board_step(r->board, engine_cell(r->engine), clock_wall_unix_ms(), clock_now_ns,
		       &text)) {
		web_board(r->web, &text);
		r->board_at_ns = began_ns + BOARD_REST_NS + (began_ns - r->board_began_ns);
		r->board_began_ns = r->board_at_ns;
	} else {
		r->board_at_ns = began_ns + BOARD_PAUSE_NS;
	}
}

/* ---- systemd -------------------------------------------------------------------------------- */

void replica_notify_service(struct replica *r)
{
	int64_t now_ns = clock_now_ns();
	const char *notice;
	struct replica_id leader;
	char status[SERVICE_STATUS_MAX_BYTES];
	int size;

	if (r->stop_asked)
		service_stop(&r->service);
	if (now_ns < service_next_turn(&r->service) || r->stop_asked)
		return;
	if (engine_stop_is_delayed(r->engine))
		service_delay_stop();
	leader = paxos_leader(engine_paxos(r->engine), now_ns);
	size = snprintf(status, sizeof(status), "Replica %u of cell %s ", r->identity->self.n,
			r->identity->cell_name);
	notice = engine_notice(r->engine);
	if (!engine_takes_part(r->engine))
		snprintf(status + size, sizeof(status) - (size_t)size, "takes no part: %s",
			 notice != NULL ? notice : state_name(engine_state(r->engine)));
	else if (replica_equal(leader, r->identity->self))
		snprintf(status + size, sizeof(status) - (size_t)size, "is the master.");
	else if (leader.n != 0)
		snprintf(status + size, sizeof(status) - (size_t)size, "follows replica %u.",
			 leader.n);
	else
		snprintf(status + size, sizeof(status) - (size_t)size,
			 "takes part, and knows no master.");
	service_turn(&r->service, now_ns, engine_takes_part(r->engine), status);
}
