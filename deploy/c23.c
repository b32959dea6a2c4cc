/*
 * A compiler that accepts this file can build chubby. meson.build and deploy/dependencies.sh use it
 * as their probe.
 */
#include <stdckdint.h>

static const unsigned char first_byte[] = {
#embed "c23.c" limit(1)
};

int main(void)
{
	constexpr int one = 1;
	int sum;

	return ckd_add(&sum, first_byte[0], one);
}
