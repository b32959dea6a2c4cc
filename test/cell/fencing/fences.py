"""The storage of deploy/fencing, for tests."""
import importlib
import os
import sys

TOP = os.path.abspath(os.path.join(os.path.dirname(__file__), "..", "..", ".."))
sys.path.append(os.path.join(TOP, "deploy", "fencing"))
storages = importlib.import_module("storages")
