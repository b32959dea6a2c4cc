/* SASL tokens and files of users: no input crashes a parser, or logs in without the password. */
#include "fuzz.h"

#include "tls/tls.h"
#include "zookeeper/sasl/sasl.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static const uint8_t nonce[SASL_NONCE_BYTES];
	const struct bytes input = {data, size};
	struct sasl_token response, proof;
	struct sasl_users users = {0};
	const struct sasl_user *user;

	free(sasl_users_parse(input, &users));
	for (size_t i = 0; i < users.count; i++)
		CHECK(sasl_users_find(&users, bytes_of_text(users.sorted[i].name)) ==
		      &users.sorted[i]);
	sasl_users_release(&users);

	CHECK(sasl_users_parse(bytes_of_text("a = right"), &users) == NULL);
	/* A fuzzer that watches comparisons can find a right response, which names this user. */
	if (sasl_verify(tls_md5, &users, nonce, input, &user, &proof) == NULL)
		CHECK(user == &users.sorted[0]);
	if (sasl_respond(tls_md5, bytes_of_text("a"), bytes_of_text("wrong"), nonce, input,
			 &response, &proof) == NULL)
		CHECK(sasl_verify(tls_md5, &users, nonce, sasl_token_view(&response), &user,
				  &proof) != NULL);
	sasl_users_release(&users);
	return 0;
}
