#include "net/clients/clients.h"

void method_arm(struct net *n, struct method *m)
{
	if (m->use == METHOD_UNARY)
		unary_arm(n, m);
	else
		stream_arm(n, m);
}

void method_rearm(struct net *n, struct method *m)
{
	if (n->draining || n->closing)
		return;
	if (n->budget > 0) {
		n->budget--;
		method_arm(n, m);
		return;
	}
	m->owed++;
	n->methods->owed++;
}

bool methods_need_turn(const struct net *n)
{
	return n->methods->owed > 0 && !n->draining && !n->closing;
}

void methods_turn(struct net *n)
{
	if (!methods_need_turn(n))
		return;
	/* Each turn begins with another method, so that none waits behind a busy one for ever. */
	n->methods->first = (n->methods->first + 1) % METHOD_USES;
	for (uint32_t i = 0; i < METHOD_USES && n->methods->owed > 0; i++) {
		struct method *m = &n->methods->all[(n->methods->first + i) % METHOD_USES];

		while (m->owed > 0 && n->budget > 0) {
			n->budget--;
			m->owed--;
			n->methods->owed--;
			method_arm(n, m);
		}
	}
}
