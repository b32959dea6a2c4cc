/*
 * What every specification uses. Despite its name, this file is Promela.
 *
 * invariant(NAME, CONDITION) asserts a condition under a name. MISTAKE(NAME) is false unless that
 * mistake is planted. The verifier reads two variables from its environment: MISTAKE plants a
 * mistake, and INVARIANT disables all other invariants.
 */
c_code {
	static const char *spec_mistake, *spec_invariant;

	__attribute__((constructor)) static void spec_begin(void)
	{
		spec_mistake = getenv("MISTAKE");
		spec_invariant = getenv("INVARIANT");
	}

	static int spec_reports(const char *name)
	{
		if (spec_invariant != NULL && strcmp(spec_invariant, name) != 0)
			return 0;
		printf("violated: %s\n", name);
		return 1;
	}
}

/* Spin accepts a function call in c_expr only after an opening parenthesis. */
#define MISTAKE(name) c_expr { (spec_mistake != NULL) && strcmp(spec_mistake, #name) == 0 }
#define invariant(name, condition) assert((condition) || c_expr { !(spec_reports(#name)) })

#define larger(a, b) ((a) > (b) -> (a) : (b))
#define smaller(a, b) ((a) < (b) -> (a) : (b))
