/*
 * What every trace checker uses. Despite its name, this file is Promela.
 *
 * read_step() reads the next line of standard input: the name of an action, up to eight numbers,
 * and an optional comment after "#". STEP(NAME) is then true for that action, and arg[] holds the
 * numbers. allowed(CONDITION) rejects the run unless the condition holds.
 */
hidden int arg[8];

c_code {
	static char step_name[64];
	static long step_count;

	static void step_read(int *numbers)
	{
		char line[1024], *next = line;
		int length = 0;

		step_name[0] = 0;
		if (fgets(line, sizeof(line), stdin) == NULL) {
			printf("end of the trace\n");
			return;
		}
		step_count++;
		sscanf(line, "%63s%n", step_name, &length);
		next += length;
		for (int n = 0; n < 8; n++)
			numbers[n] = strtol(next, &next, 10);
	}

	__attribute__((destructor)) static void step_report(void)
	{
		printf("steps read: %ld\n", step_count);
	}
}

#define read_step() c_code { step_read(arg); }
#define STEP(name) c_expr { (strcmp(step_name, #name) == 0) }
#define END_OF_TRACE c_expr { step_name[0] == 0 }
#define allowed(condition) assert(condition)
