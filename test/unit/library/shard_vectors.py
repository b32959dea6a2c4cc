"""Computes shard_vectors.txt with hashlib, from chubby_shard_of(3) and without libchubby.

usage: shard_vectors.py >shard_vectors.txt
"""
import hashlib

HEAD = """\
# Results on which all programs that use shards agree. shard_vectors.py has computed them.
# The file is UTF-8, and single blanks divide the fields of a line:
#
#   key N HEX SHARD           the key with these bytes ("-": none) belongs to this one of N shards
#   assign N NAMES INDEXES    shard K should go to the member whose index in NAMES is the K-th of
#                             INDEXES. Commas divide both lists, and all numbers begin at 0"""


def h(data: bytes) -> int:
    return int.from_bytes(hashlib.sha256(data).digest()[:8], "big")


def assign(names: list[str], shards: int) -> list[int]:
    each, spare = divmod(shards, len(names))
    owners: list[int] = []
    loads = [0] * len(names)
    for shard in range(shards):
        room = each + 1 if loads.count(each + 1) < spare else each
        owner = max((h(f"{shard}/{name}".encode()), name.encode(), index)
                    for index, name in enumerate(names) if loads[index] < room)[2]
        loads[owner] += 1
        owners.append(owner)
    return owners


def main() -> None:
    print(HEAD)
    keys = [b"", b"abc", b"order-4711", "größe-日本".encode(), b"\0", b"a\0b\xff"]
    # SHA-256 pads these sizes in different ways.
    keys += [bytes(range(size)) for size in (54, 55, 56, 57, 63, 64, 65, 119, 120, 128, 200)]
    for key in keys:
        for shards in 1021, 1024:
            print("key", shards, key.hex() or "-", h(key) % shards)
    for shards in 1, 2, 10, 64:
        print("key", shards, b"order-4711".hex(), h(b"order-4711") % shards)
    hosts = [f"w{i}" for i in range(1024)]
    three = ["anna", "bert", "carl"]
    for shards, names in [
            (1, ["anna"]), (5, ["anna"]), (1, three), (2, three), (10, three), (10, three[::-1]),
            (64, three), (64, hosts[:8]), (64, hosts[:9]), (64, hosts[1:9]), (64, hosts[:64]),
            (64, hosts[:65]), (64, ["größe", "日本", "Z", "a", "😀", "x" * 53, "y" * 100]),
            (1024, hosts[:100]), (1024, hosts)]:
        print("assign", shards, ",".join(names), ",".join(map(str, assign(names, shards))))


if __name__ == "__main__":
    main()
