"""The modules of test/results and test/lint-c."""
