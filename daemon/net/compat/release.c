/*
 * Names the gRPC release that is loaded. The C API reports only the version of the core library,
 * which advisories do not use, and a code name, which identifies the release.
 */
#include "base/check.h"
#include "net/net.h"

#include <grpc/grpc.h>
#include <string.h>

static const struct {
	const char *release, *code_name;
} releases[] = {
	{"1.51", "galaxy"},      {"1.52", "gribkoff"},   {"1.53", "glockenspiel"},
	{"1.54", "gracious"},    {"1.55", "grandslam"},  {"1.56", "galvanized"},
	{"1.57", "grounded"},    {"1.58", "goku"},       {"1.59", "generative"},
	{"1.60", "gjallarhorn"}, {"1.61", "grand"},      {"1.62", "guardian"},
	{"1.63", "giggle"},      {"1.64", "grateful"},   {"1.65", "gnarly"},
	{"1.66", "gladiator"},   {"1.67", "gesundheit"}, {"1.68", "groovy"},
	{"1.69", "gridiron"},    {"1.70", "genius"},     {"1.71", "gears"},
	{"1.72", "gusto"},       {"1.73", "gradient"},   {"1.74", "gee"},
	{"1.75", "gemini"},      {"1.76", "genuine"},    {"1.78", "gutsy"},
	{"1.80", "glimmering"},  {"1.81", "graphic"},    {"1.82", "glacier"},
	{"1.83", "garden"},
};

char *net_grpc_version(void)
{
	for (size_t i = 0; i < sizeof(releases) / sizeof(releases[0]); i++) {
		if (strcmp(releases[i].code_name, grpc_g_stands_for()) == 0)
			return mem_format("%s (core %s)", releases[i].release,
					  grpc_version_string());
	}
	return mem_format("with the code name \"%s\" (core %s)", grpc_g_stands_for(),
			  grpc_version_string());
}
