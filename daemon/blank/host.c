#include "blank/host.h"

#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "admin/cell_init.h"
#include "base/address.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/version.h"
#include "blank/host_backups.h"
#include "blank/host_restore.h"
#include "blank/host_search.h"
#include "master/master.h"
#include "net/net.h"
#include "replica/common/clock_watch.h"
#include "replica/report/metrics.h"
#include "support/service.h"
#include "web/web.h"

/* How often the loop looks for signals, for a store, and for a running cell. */
#define LOOK_NS (200 * NS_PER_MS)
/* Time for the last answer to leave. */
#define DRAIN_NS (2 * NS_PER_S)
/* A step that takes longer than this is considered hung, and fails the liveness check. */
#define WORK_MAX_NS (3600 * NS_PER_S)
#define PULSE_NS (20 * NS_PER_MS)

struct host {
	const struct config *config;
	const char *listen, *listen_peer, *listen_web;
	/* The disk is open only during a step, so that `chubbyd join` can use the directory. */
	struct blank_disk disk;
	struct net *net;               /* owned */
	struct web *web;               /* owned; NULL: there are no pages */
	struct web_snapshot *snapshot; /* owned */
	struct cell_search *search;    /* owned; NULL: the settings have no `join` */
	bool is_beside_cell;           /* one runs, and the disk is reserved for another one */
	struct stored_backups backups;
	struct upload upload;
	pthread_t pulse; /* This thread owns the snapshot while `is_working` is set. */
	atomic_bool is_working;
	bool has_ended;
	enum blank_end end;
};

static void end_with(struct host *h, enum blank_end end)
{
	h->has_ended = true;
	h->end = end;
}

/* A blank replica has no ACLs, so only administrators' certificates have a role. */
static bool may_view(void *context, struct bytes principal)
{
	const struct host *h = context;

	return master_is_named_administrator(bytes_of_text(h->config->new_cell), principal);
}

static void publish(struct host *h)
{
	h->snapshot->published_ns = clock_now_ns();
	web_publish(h->web, h->snapshot);
	web_review_roles(h->web, may_view, h);
}

static void *pulse_main(void *argument)
{
	const struct timespec pause = {.tv_nsec = PULSE_NS};
	const int64_t until_ns = clock_now_ns() + WORK_MAX_NS;
	struct host *h = argument;

	while (h->is_working && clock_now_ns() < until_ns) {
		publish(h);
		nanosleep(&pause, NULL);
	}
	return NULL;
}

/* Keeps /livez healthy until work_end(), because a large backup can block the loop for minutes. */
static void work_begin(struct host *h)
{
	h->is_working = h->web != NULL;
	if (h->is_working && pthread_create(&h->pulse, NULL, pulse_main, h) != 0)
		h->is_working = false;
}

static void work_end(struct host *h)
{
	if (atomic_exchange(&h->is_working, false))
		pthread_join(h->pulse, NULL);
}

/* Makes the store, or returns why not. */
static enum error make(struct host *h, char **ret_trouble)
{
	enum error e = blank_disk_make(&h->disk, h->config->new_cell, h->listen_web, ret_trouble);

	if (e == ERROR_OK) {
		log_info("the cell %s is made", h->config->new_cell);
		if (h->disk.state.plan.backup_digest != 0)
			log_info("restored the backup with digest %016llx",
				 (unsigned long long)h->disk.state.plan.backup_digest);
		end_with(h, BLANK_END_GO_ON);
	}
	return e;
}

/* ---- requests ------------------------------------------------------------------------------- */

static void refuse(struct host *h, const struct net_event *ev, enum error e, const char *why)
{
	const struct reply r = {.kind = ev->request->kind,
				.error = e,
				.message = bytes_of_text(why)};

	net_reply(h->net, ev->call, &r);
}

/* Returns where the others reach this replica: at the setting, or else at the peers' port of the
 * host that the administrator named. The caller frees it. */
static char *peer_address_of(const struct host *h, struct bytes named)
{
	struct address listens = {0}, host;

	if (h->config->advertise_peer != NULL)
		return mem_strdup(h->config->advertise_peer);
	if (address_parse(bytes_of_text(h->listen_peer), &listens) != NULL ||
	    address_call_trouble(&listens) == NULL || address_parse(named, &host) != NULL)
		return mem_strdup(h->listen_peer);
	if (strchr(host.host, ':') != NULL)
		return mem_format("[%s]:%s", host.host, listens.port);
	return mem_format("%s:%s", host.host, listens.port);
}

static void report_backups(struct host *h, enum wire_init_source source, struct reply *out)
{
	if (source == WIRE_SOURCE_EMPTY || source == WIRE_SOURCE_FILE)
		return;
	out->init_cell.has_backups = stored_backups_scan(&h->backups, source == WIRE_SOURCE_LATEST);
	out->init_cell.backup_warning = bytes_of_text(h->backups.warning);
	if (source == WIRE_SOURCE_LATEST)
		out->init_cell.latest = h->backups.latest;
	/* This is the only field that stops an older tool. */
	if (source == WIRE_SOURCE_UNSPECIFIED && out->init_cell.has_backups)
		out->init_cell.misfit = bytes_of_text(
			"it has backups of an earlier cell, which requires "
			"a newer `chubby`. " CELL_INIT_BACKUPS_ADVICE);
}

static void answer_state(struct host *h, const struct net_event *ev, const char *warning)
{
	const struct request *r = ev->request;
	const struct blank *b = &h->disk.state;
	char *peer_address = peer_address_of(h, r->init_cell.address);
	const struct replica_id certified = r->init_cell.prefers_certified_id
						    ? net_certified_replica(h->net)
						    : (struct replica_id){0};
	char *misfit = net_certificate_misfit(h->net,
					      certified.n != 0 ? certified : r->init_cell.replica,
					      peer_address);
	struct wire_planned_member room[MEMBERS_MAX];
	struct reply out = blank_reply(b, room);

	out.init_cell.cell = bytes_of_text(h->config->new_cell);
	out.init_cell.address = h->config->advertise != NULL ? bytes_of_text(h->config->advertise)
							     : r->init_cell.address;
	out.init_cell.peer_address = bytes_of_text(peer_address);
	out.init_cell.now_unix_ms = clock_wall_unix_ms();
	out.init_cell.can_restore = true;
	out.init_cell.certified = certified;
	out.init_cell.will_join = h->config->join != NULL;
	out.init_cell.received_bytes = h->upload.received_bytes;
	if (r->init_cell.step == WIRE_INIT_ASK)
		report_backups(h, r->init_cell.source, &out);
	if (warning != NULL)
		out.init_cell.backup_warning = bytes_of_text(warning);
	if (misfit != NULL)
		out.init_cell.misfit = bytes_of_text(misfit);
	if (h->has_ended) {
		out.init_cell.state = WIRE_INIT_MEMBER;
		out.init_cell.replica = cell_plan_member(&b->plan, b->incarnation)->replica;
		out.init_cell.plan = (struct wire_plan){0};
		out.cell_id = (struct bytes){b->plan.cell_id, sizeof(b->plan.cell_id)};
	}
	net_reply(h->net, ev->call, &out);
	free(peer_address);
	free(misfit);
}

static enum error serve_read(struct host *h, const struct net_event *ev, char **ret_trouble)
{
	const struct request *r = ev->request;
	uint8_t *room = mem_zalloc(WIRE_CONTENTS_MAX_BYTES);
	struct reply out = {.kind = MESSAGE_INIT_CELL};
	const enum error e = stored_backups_read(&h->backups, r->init_cell.plan.backup_digest,
						 r->init_cell.offset, room, &out.init_cell.data,
						 ret_trouble);

	if (e == ERROR_OK)
		net_reply(h->net, ev->call, &out);
	free(room);
	return e;
}

static enum error serve_step(struct host *h, const struct net_event *ev, char **ret_trouble)
{
	enum blank_action action = BLANK_STAY;
	struct blank next;
	char *warning = NULL;
	enum error e = blank_disk_open(&h->disk, ret_trouble);

	if (e == ERROR_OK)
		action = blank_request(&h->disk.state, ev->request, &next);
	if (action == BLANK_SAVE)
		e = blank_disk_save(&h->disk, &next, ret_trouble);
	if (action == BLANK_SAVE && e == ERROR_OK)
		log_info("this replica is reserved for a new cell of %u", next.plan.member_count);
	if (action == BLANK_MAKE)
		e = make(h, ret_trouble);
	if (action == BLANK_STAGE)
		e = upload_stage(&h->upload, &h->disk, h->config->new_cell, ev->request, &warning,
				 ret_trouble);
	blank_disk_close(&h->disk);
	if (e == ERROR_OK)
		answer_state(h, ev, warning);
	free(warning);
	return e;
}

static void serve_init(struct host *h, const struct net_event *ev)
{
	const struct request *r = ev->request;
	char *trouble = NULL;
	enum error e;

	if (r->init_cell.step == WIRE_INIT_READ) {
		e = serve_read(h, ev, &trouble);
	} else if (upload_continues(&h->upload, r)) {
		e = upload_append(&h->upload, h->config->data, r->init_cell.data, &trouble);
		if (e == ERROR_OK)
			answer_state(h, ev, NULL);
	} else {
		work_begin(h);
		e = serve_step(h, ev, &trouble);
		work_end(h);
	}
	if (e == ERROR_OK)
		return;
	if (e != ERROR_UNAVAILABLE)
		log_error("%s", trouble);
	refuse(h, ev, e, trouble);
	free(trouble);
}

/* Returns the error for a request that only a member answers. Where the master is wanted, it is
 * the one that makes clients go on to the next server. */
static enum error refusal_of(enum message_kind kind)
{
	return kind == MESSAGE_FIND_MASTER || kind == MESSAGE_STATUS || kind == MESSAGE_INIT_CELL
		       ? ERROR_UNAVAILABLE
		       : ERROR_NOT_MASTER;
}

static void serve(struct host *h, const struct net_event *ev)
{
	const struct bytes cell = bytes_of_text(h->config->new_cell);
	const struct request *r = ev->request;
	char why[WIRE_TEXT_MAX_BYTES];

	if (r->kind != MESSAGE_INIT_CELL || h->has_ended) {
		refuse(h, ev, refusal_of(r->kind),
		       h->has_ended ? "this replica starts" : CELL_INIT_WAITS);
	} else if (h->config->tls != NULL && !master_is_named_administrator(cell, r->principal)) {
		snprintf(why, sizeof(why),
			 "only spiffe://%s/administrator/NAME may make this cell: see `chubby pki "
			 "issue administrator`",
			 h->config->new_cell);
		refuse(h, ev, ERROR_PERMISSION_DENIED, why);
	} else if (r->cell.size > 0 && !bytes_equal(r->cell, cell) &&
		   !bytes_equal(r->cell, bytes_of_text("local"))) {
		snprintf(why, sizeof(why), "this replica has the setting new-cell = %s",
			 h->config->new_cell);
		refuse(h, ev, ERROR_WRONG_CELL, why);
	} else {
		serve_init(h, ev);
	}
}

/* ---- the loop ------------------------------------------------------------------------------- */

static bool is_asked_to_stop(void)
{
	const struct timespec none = {0};
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, SIGTERM);
	sigaddset(&set, SIGINT);
	return sigtimedwait(&set, NULL, &none) > 0;
}

/* Acts on a cell that runs at the addresses of `join`. */
static void follow_cell(struct host *h, const uint8_t cell_id[WIRE_CELL_ID_BYTES])
{
	enum blank_action action = BLANK_REJOIN;
	enum error e = ERROR_OK;
	char *trouble = NULL;

	if (store_blank_is_there(h->config->data)) {
		/* A reservation never changes, so the disk is read once for it. */
		if (h->is_beside_cell && blank_sees_cell(&h->disk.state, cell_id) == BLANK_STAY)
			return;
		e = blank_disk_open(&h->disk, &trouble);
		action = e == ERROR_OK ? blank_sees_cell(&h->disk.state, cell_id) : BLANK_STAY;
	}
	h->is_beside_cell = e == ERROR_OK && action == BLANK_STAY;
	if (h->is_beside_cell)
		log_warning(
			"a cell %s runs, but this replica is reserved for another one: to let it "
			"join, delete %s/" CELL_INIT_FILE,
			h->config->new_cell, h->config->data);
	if (action == BLANK_REJOIN && !cell_search_is_unlisted(h->search)) {
		log_info("the cell %s runs already", h->config->new_cell);
		end_with(h, BLANK_END_GO_ON);
	}
	if (action == BLANK_MAKE) {
		work_begin(h);
		e = make(h, &trouble);
		work_end(h);
	}
	blank_disk_close(&h->disk);
	if (e != ERROR_OK) {
		log_error("%s", trouble);
		end_with(h, BLANK_END_FAILED);
	}
	free(trouble);
}

static void look_around(struct host *h)
{
	uint8_t cell_id[WIRE_CELL_ID_BYTES];

	if (h->web != NULL)
		publish(h);
	if (is_asked_to_stop())
		end_with(h, BLANK_END_STOPPED);
	else if (store_is_there(h->config->data)) /* a volume was mounted */
		end_with(h, BLANK_END_GO_ON);
	else if (cell_search_found(h->search, cell_id))
		follow_cell(h, cell_id);
}

static void loop(struct host *h)
{
	struct net_event ev = {0};
	int64_t look_ns = 0;

	while (ev.kind != NET_DRAINED) {
		if (clock_now_ns() >= look_ns) {
			if (!h->has_ended)
				look_around(h);
			look_ns = clock_now_ns() + LOOK_NS;
		}
		if (h->has_ended)
			net_shutdown_begin(h->net, DRAIN_NS);
		net_turn(h->net);
		net_next(h->net, look_ns, &ev);
		if (ev.kind == NET_REQUEST)
			serve(h, &ev);
		if (ev.kind == NET_LISTENER_FAILED && !h->has_ended) {
			log_error("no connections are accepted any more");
			end_with(h, BLANK_END_FAILED);
		}
	}
}

/* ---- the start ------------------------------------------------------------------------------ */

static enum error open_web(struct host *h, char **ret_trouble)
{
	const struct config *c = h->config;
	const struct web_config web = {
		.address = h->listen_web,
		.beyond_loopback = c->insecure_plaintext_beyond_loopback ||
				   c->plaintext_web_beyond_loopback,
		.metrics_only = c->web_pages == CONFIG_WEB_METRICS,
		.local_page = c->web_pages == CONFIG_WEB_LOCAL,
		.tls = c->tls_web ? c->tls : NULL,
		.certificates = net_certificates(h->net),
	};

	h->snapshot = mem_zalloc(sizeof(*h->snapshot));
	h->snapshot->version = PROJECT_VERSION;
	h->snapshot->directory = c->data;
	replica_blank_metrics(&h->snapshot->metrics);
	snprintf(h->snapshot->cell, sizeof(h->snapshot->cell), "%s", c->new_cell);
	snprintf(h->snapshot->state, sizeof(h->snapshot->state), "blank");
	snprintf(h->snapshot->trouble, sizeof(h->snapshot->trouble), CELL_INIT_WAITS "\n");
	return web.address[0] != '\0' ? web_open(&web, &h->web, ret_trouble) : ERROR_OK;
}

static enum error open_all(struct host *h, char **ret_trouble)
{
	const struct config *c = h->config;
	/* Open the peers' port too, so that a conflict is noticed before the cell is made. */
	const struct net_config net = {
		.self = {.protocol = CODEC_PROTOCOL},
		.listen_client = h->listen,
		.listen_peer = h->listen_peer,
		.tls = c->tls,
		.tls_peer = c->tls_peer,
		.tls_refuse_in_handshake = c->tls_refuse_in_handshake,
		.insecure_plaintext_beyond_loopback = c->insecure_plaintext_beyond_loopback,
		.lease_ns = c->lease_ms * NS_PER_MS,
	};
	enum error e = ERROR_OK;

	*ret_trouble = clock_start_trouble(0);
	if (*ret_trouble != NULL)
		return ERROR_INTERNAL;
	/* An empty directory stays empty until an administrator asks: it may be a mount point. */
	if (store_blank_is_there(c->data))
		e = blank_disk_open(&h->disk, ret_trouble);
	blank_disk_close(&h->disk);
	if (e == ERROR_OK)
		e = net_open(&net, &h->net, ret_trouble);
	return e == ERROR_OK ? open_web(h, ret_trouble) : e;
}

enum blank_end blank_run(const struct config *c)
{
	struct host h = {.config = c, .disk = {.directory = c->data}, .end = BLANK_END_FAILED};
	char *trouble = NULL;

	h.backups.directory = c->backup_directory;
	h.backups.cell = c->new_cell;
	config_blank_addresses(c, &h.listen, &h.listen_peer, &h.listen_web);
	if (open_all(&h, &trouble) == ERROR_OK) {
		log_info(CELL_INIT_WAITS ", for the cell %s, on %s", c->new_cell, h.listen);
		service_wait("Is blank, and waits for `chubby cell init`.");
		if (c->join != NULL)
			h.search = cell_search_begin(c->join, c->new_cell,
						     c->advertise_peer != NULL ? c->advertise_peer
									       : c->listen_peer);
		loop(&h);
	} else {
		log_error("cannot start: %s", trouble);
	}
	free(trouble);
	web_close(h.web);
	net_close(h.net);
	cell_search_end(h.search);
	free(h.snapshot);
	return h.end;
}
