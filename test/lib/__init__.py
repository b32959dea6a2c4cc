"""What the tests of real cells share: from lib import cell."""
