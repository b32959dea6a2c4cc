/* SIGHUP: reads the settings again.
 * A running replica applies what it can, and the log names the rest. */
#include "config/run_settings.h"
#include "replica/replica_internal.h"

/* Keeps the audit log on or off, as it was at the start:
 * the master decides then whether it notes who does what. */
static void keep_audit(const struct replica *r, struct config *fresh)
{
	if ((r->audit != NULL) == (fresh->audit_log != NULL))
		return;
	log_warning("settings: audit-log is switched on or off at the next start");
	free(fresh->audit_log);
	fresh->audit_log = r->config->audit_log != NULL ? mem_strdup(r->config->audit_log) : NULL;
}

void replica_reload(struct replica *r)
{
	struct run_flags flags = {0};
	struct config fresh;
	char *trouble, *applied, *waiting;

	config_init(&fresh);
	trouble = run_settings(r->config->argc, r->config->argv, &fresh, &flags);
	if (trouble != NULL) {
		log_error("the settings stay as they are: %s", trouble);
		free(trouble);
		config_release(&fresh);
		return;
	}
	keep_audit(r, &fresh);
	applied = config_take(r->config, &fresh, true);
	waiting = config_take(r->config, &fresh, false);
	config_apply_log(r->config);
	backups_reconfigure(r);
	if (r->audit != NULL)
		audit_reconfigure(r->audit, r->config->audit_log, (uint32_t)r->config->audit_keep);
	log_info("read the settings again: %s%s", applied != NULL ? "applied " : "nothing new",
		 applied != NULL ? applied : "");
	if (waiting != NULL)
		log_warning("settings that need a restart: %s", waiting);
	free(applied);
	free(waiting);
	config_release(&fresh);
}
