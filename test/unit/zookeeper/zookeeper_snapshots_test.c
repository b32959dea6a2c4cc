/* A result that arrives in pages looks to the client as if it had arrived with its first page. */
#include "zookeeper_fixture.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct gateway *paging_gateway(void)
{
	return gateway_start(&(struct zookeeper_config){.pages_all_reads = true});
}

static void watch(struct gateway *g, struct zookeeper_client *c)
{
	zk_write_text(request_begin(g, 1, ZK_GET_DATA), bytes_of_text("/a"));
	zk_write_bool(&g->w, true);
	request_send(g, c);
}

/* Answers the n-th Look with a part of a node that has four bytes. */
static void page(struct gateway *g, uint32_t n, enum wire_page kind, uint64_t revision,
		 const char *part)
{
	const struct znode_view v = {.instance = 1,
				     .size_bytes = 4,
				     .contents = bytes_of_text(part)};

	call_answer(g, MESSAGE_LOOK, n,
		    (struct reply){.revision = revision,
				   .znodes = {.count = 1,
					      .nodes = &v,
					      .page = kind,
					      .snapshot_revision = revision}});
}

static void gets_contents(struct gateway *g, struct zookeeper_client *c, uint64_t zxid,
			  const char *contents)
{
	struct got got = client_get(g, c);

	assert_true(got.is_there && got.xid == 1 && got.error == ZK_OK);
	assert_int_equal(got.zxid, zxid);
	assert_true(bytes_equal(zk_read_text(&got.body), bytes_of_text(contents)));
}

static void change_between_pages_is_reported_after_the_answer(void **state)
{
	struct gateway *g = paging_gateway();
	struct zookeeper_client *c = client_connected(g);
	const uint64_t revision = ++g->revision;

	(void)state;
	watch(g, c);
	page(g, 0, WIRE_PAGE_SPLIT, revision, "ab");
	event_push(g, WIRE_EVENT_CHILD_MODIFIED, "a", BYTES_NONE);
	gateway_wait(g, NS_PER_S / 2);
	(void)client_connected(g); /* advances the gateway's zxid */
	assert_false(client_get(g, c).is_there);
	page(g, 0, WIRE_PAGE_LAST, revision, "cd");
	gets_contents(g, c, revision, "abcd");
	assert_int_equal(client_get(g, c).xid, ZK_EVENT_XID);
	assert_int_equal(g->figures.watches, 0);
	gateway_end(g);
}

/* The master has lost the snapshot, does not support snapshots, or has one of another revision. */
static void pages_of_two_revisions_are_never_joined(void **state)
{
	const enum wire_page kinds[] = {WIRE_PAGE_LOST, WIRE_PAGE_NONE, WIRE_PAGE_LAST};

	(void)state;
	for (int i = 0; i < 3; i++) {
		struct gateway *g = paging_gateway();
		struct zookeeper_client *c = client_connected(g);

		watch(g, c);
		page(g, 0, WIRE_PAGE_SPLIT, ++g->revision, "ab");
		page(g, 0, kinds[i], ++g->revision, "yz");
		assert_int_equal(call_of(g, MESSAGE_LOOK, 0)->look.step, 0);
		page(g, 0, WIRE_PAGE_LAST, g->revision, "wxyz");
		gets_contents(g, c, g->revision, "wxyz");
		gateway_end(g);
	}
}

static void incomplete_result_is_not_answered(void **state)
{
	struct gateway *g = paging_gateway();
	struct zookeeper_client *c = client_connected(g);

	(void)state;
	watch(g, c);
	page(g, 0, WIRE_PAGE_LAST, ++g->revision, "ab");
	assert_false(client_get(g, c).is_there);
	assert_int_equal(zookeeper_client_end(c), ZOOKEEPER_END_FAILED);
	gateway_end(g);
}

static void only_reads_that_wait_share_a_snapshot(void **state)
{
	struct gateway *g = paging_gateway();
	struct zookeeper_client *c[WIRE_SNAPSHOTS_MAX + 3];

	(void)state;
	for (int i = 0; i < WIRE_SNAPSHOTS_MAX + 3; i++) {
		c[i] = client_connected(g);
		watch(g, c[i]);
		gateway_wait(g, NS_PER_S / 8);
	}
	assert_int_equal(calls_of(g, MESSAGE_LOOK), WIRE_SNAPSHOTS_MAX);
	for (int i = 0; i < WIRE_SNAPSHOTS_MAX; i++)
		page(g, 0, WIRE_PAGE_LAST, g->revision, "old.");
	zookeeper_client_free(c[WIRE_SNAPSHOTS_MAX]);
	page(g, 0, WIRE_PAGE_LAST, ++g->revision, "new.");
	gets_contents(g, c[WIRE_SNAPSHOTS_MAX + 1], g->revision, "new.");
	gets_contents(g, c[WIRE_SNAPSHOTS_MAX + 2], g->revision, "new.");
	assert_int_equal(calls_of(g, MESSAGE_LOOK), 0);
	gateway_end(g);
}

static void snapshot_without_readers_is_discarded(void **state)
{
	struct gateway *g = paging_gateway();
	struct zookeeper_client *c = client_connected(g);

	(void)state;
	watch(g, c);
	zookeeper_client_free(c);
	page(g, 0, WIRE_PAGE_SPLIT, ++g->revision, "ab");
	assert_int_equal(call_of(g, MESSAGE_LOOK, 0)->look.step, UINT32_MAX);
	page(g, 0, WIRE_PAGE_LOST, g->revision, "");
	assert_int_equal(calls_of(g, MESSAGE_LOOK), 0);
	gateway_end(g);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(change_between_pages_is_reported_after_the_answer),
		cmocka_unit_test(pages_of_two_revisions_are_never_joined),
		cmocka_unit_test(incomplete_result_is_not_answered),
		cmocka_unit_test(only_reads_that_wait_share_a_snapshot),
		cmocka_unit_test(snapshot_without_readers_is_discarded),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
