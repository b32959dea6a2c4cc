"""The table itself: a module for each interface, with its rows and its reasons."""
from rows import KnownFault

# The reasons that all interfaces share.
READS = "It changes nothing in the cell. The rules check what it reports about a hold."
ENDS_WAIT = "It ends a call or frees an object. The rule of early ends gives up by these calls."
PLAIN = "It makes a change that needs no lock, and has no condition."
NO_LOCK = "It belongs to a recipe that uses no lock."
CLIENT = "It creates, configures or closes a client. The conformance suite tests that."
SQL = "A database judges it, and not the cell. The tests of the fences use real databases."
FOR_TESTS = "It is for the tests of applications."
PLUMBING = "It names the target or the data, or is how the call is made. Every case depends on it."

DELETE_TAKES_LOCK = KnownFault(
    "Deleting a node takes its lock away from another holder in the same client.",
    r"held_by_own_client", r"the holder has lost its lock")
