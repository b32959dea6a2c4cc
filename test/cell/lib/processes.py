"""What /proc says about processes."""
import os


def children(pid):
    """The children of a process, in the order of their numbers."""
    found = []
    for entry in os.listdir("/proc"):
        if not entry.isdigit():
            continue
        try:
            with open(f"/proc/{entry}/stat", errors="replace") as f:
                if int(f.read().rsplit(")", 1)[1].split()[1]) == pid:
                    found.append(int(entry))
        except (FileNotFoundError, ProcessLookupError):
            pass
    return sorted(found)


def descendants(pid):
    found = []
    for child in children(pid):
        found += [child, *descendants(child)]
    return found


def proc(pid, file):
    """A file of the process in /proc. It is empty if the process is gone, even during the read."""
    try:
        with open(f"/proc/{pid}/{file}", errors="replace") as f:
            return f.read()
    except (FileNotFoundError, ProcessLookupError):
        return ""


def name_of(pid):
    return proc(pid, "comm").strip() or None


def words_of(pid):
    """Its command line; None if it has ended, even if nobody has collected it yet."""
    return proc(pid, "cmdline").replace("\0", " ").strip() or None


def state_of(pid):
    """The kernel's letter for its state; empty if it is gone."""
    return proc(pid, "stat").rpartition(") ")[2][:1]
