/*
 * A recorded log is the sequence of calls that changed one cell. Each record has a type byte, a
 * 32-bit number and, for an entry, that many bytes. Numbers are little-endian.
 *
 * The C files in this directory must also compile with the sources of each recorded release.
 */
#ifndef CHUBBY_TEST_REPLAY_LOG_H
#define CHUBBY_TEST_REPLAY_LOG_H

#define LOG_HEADER_BYTES 5
#define LOG_ENTRY_MAX_BYTES (4u << 20)

enum log_record {
	LOG_NEW = 'N',    /* cell_new(); the number is the format */
	LOG_FORMAT = 'F', /* cell_raise_format() */
	LOG_ENTRY = 'E',  /* cell_apply(); the bytes are those of the replicated log */
};

#endif
