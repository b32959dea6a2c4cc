/* The version of all programs in this tree. The build compares it with the one in meson.build. */
#ifndef CHUBBY_BASE_VERSION_H
#define CHUBBY_BASE_VERSION_H

#define PROJECT_VERSION "0.9.0"

/*
 * The abbreviated commit hash; empty in a release, and if the commit is unknown. Only chubby and
 * chubbyd link it, so a new commit rebuilds neither the library nor the tests.
 */
extern const char project_commit[];

#endif
