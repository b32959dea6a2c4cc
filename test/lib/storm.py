"""Many clients (locks/storm.c) whose histories storm_check.py judges."""
import os
import subprocess

from lib import cell as cells
from lib import history as histories
from lib import storm_check

LOCKS = 3


def start_clients(c, count, directory, seed, *options):
    os.mkdir(directory)
    return [subprocess.Popen(
        [os.path.join(cells.BUILD, "test", "cell", "storm"), "--servers", c.servers, "--client",
         str(i), "--history", os.path.join(directory, str(i)), "--seed", str(seed), *options],
        stderr=subprocess.PIPE, text=True) for i in range(count)]


def stop_clients(clients):
    """Each finishes what it is at, and ends well."""
    for p in clients:
        p.terminate()
    complaints = []
    for p in clients:
        try:
            _, err = p.communicate(timeout=60)
        except subprocess.TimeoutExpired:
            p.kill()
            p.communicate()
            complaints.append("a client did not end within 60 s")
            continue
        if p.returncode != 0:
            complaints.append(f"status {p.returncode}: {err}")
    return complaints


def finals_of(c, clients, locks):
    """What the counters say in the end."""
    names = [f"count-{chr(ord('a') + i)}" for i in range(locks)]
    names += [f"own-{i}" for i in range(clients)]
    finals = {}
    for name in names:
        r = c.chubby("cat", f"/ls/local/{name}", check=False)
        if r.returncode == 0:
            finals[name] = int(r.stdout.split()[0])
    return finals


def everybody_goes_on(progress, clients):
    """Each client is granted a lock once more."""
    before = progress.update()

    def all_did():
        now = progress.update()
        return len(now) == clients and all(n > before.get(name, 0) for name, n in now.items())
    cells.wait_for("a grant for each client", all_did, 30)


def tell(name, figures, seconds):
    print(f"     {name}: {figures['clients']} clients, {seconds:.0f} s, {figures['grants']} grants "
          f"({figures['exclusive']} exclusive), {figures['increments']} increments, "
          f"{figures['witnessed']} places in the queue seen\n"
          f"     refused as documented: {figures['refusals']}\n"
          f"     wait {figures['mean_wait_s'] * 1e3:.0f} ms mean, "
          f"{figures['longest_wait_s']:.2f} s longest; grants of a client "
          f"{figures['fewest_grants']} to {figures['most_grants']}\n"
          f"     longest gap of all {figures['longest_gap_of_all_s']:.2f} s, of one client "
          f"{figures['longest_gap_of_one_s']:.2f} s; {figures['jeopardies']} in jeopardy",
          flush=True)


def judge(c, clients, directory, samples, locks, complaints, calm=False):
    history = histories.read_all(directory)
    try:
        figures = storm_check.check(history, samples, finals_of(c, clients, locks), calm)
    except AssertionError as e:
        complaints = complaints + [str(e)]
    assert not complaints, "\n".join(complaints)
    assert figures["clients"] == clients
    return history, figures
