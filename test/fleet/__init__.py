"""Lock holders as separate processes, for fleet_test.py and the benchmark test/bench/fleet."""
