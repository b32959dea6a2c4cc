"""The modules of test/run and its helper programs."""
