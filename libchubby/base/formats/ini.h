/*
 * Reads settings files, as people and their editors save them:
 *
 *   # a comment
 *   [section]
 *   name = value     ; a comment behind a blank
 *   servers = a:7401,
 *             b:7401
 *   path = "/srv/a #1"
 *
 * Blanks around names and values do not count, so that a line may be indented; no-break spaces are
 * blanks too. A colon may stand for "=". In names and sections letter case does not count, and "_"
 * in a name is "-". "#" and ";" begin a comment at the start of a line and behind a blank, except
 * between quotation marks, "" or '', which may enclose a whole value. A value that is empty or ends
 * with a comma continues in the next line if that is indented and has neither "=" nor ": ",
 * comments apart. Inside a value of "servers" or "join", a ";" does not begin a comment if only
 * host:port or unix:/path addresses follow it, up to the next comment or the end of the line.
 *
 * The text is UTF-8, or UTF-16 as Windows writes it, with a byte-order mark or without. Lines end
 * with LF, CR LF or CR, or with the file. Values may contain any bytes but NUL. A line of another
 * form is refused with the file, the line and the cause.
 */
#ifndef CHUBBY_BASE_INI_H
#define CHUBBY_BASE_INI_H

#include "base/bytes.h"

#define INI_FILE_MAX_BYTES ((size_t)1 << 20)
#define INI_LINE_MAX_BYTES ((size_t)64 << 10)

/* Borrowed texts, valid until the taker returns. */
struct ini_setting {
	const char *section; /* in small letters; empty above the first one */
	const char *name;    /* in small letters */
	const char *value;
	unsigned section_line; /* where the section begins; 0 above the first one */
};

/* Takes one setting. NULL, or a message that says what is wrong, which the reader frees. */
typedef char *ini_taker(void *context, const struct ini_setting *setting);

/* Gives each setting to `take`, until that returns a message. NULL, or a message "FILE, line
 * N: …" that the caller frees. With `section` the file is shared with other programs: other
 * sections are skipped, whatever they contain. */
char *ini_read_file(const char *path, const char *section, ini_taker *take, void *context);
/* Does the same with a text that was read before; `name` is for the message. */
char *ini_read_text(const char *name, struct bytes text, const char *section, ini_taker *take,
		    void *context);

/* Returns the path of the user's own file with this name, in $XDG_CONFIG_HOME or ~/.config. The
 * caller frees it. NULL: the user has no such directory. */
char *ini_user_file(const char *name);

/* A name or a value as a line of such a file has it: without the blanks around it, and a name in
 * small letters with "-" for "_". The text is changed where it stands; the result lies in it. */
char *ini_name(char *text);
char *ini_value(char *text);

#endif
