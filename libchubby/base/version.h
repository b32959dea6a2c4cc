/* The version of all programs in this tree. The build compares it with the one in meson.build. */
#ifndef CHUBBY_BASE_VERSION_H
#define CHUBBY_BASE_VERSION_H

#define PROJECT_VERSION "0.4.0"

#endif
