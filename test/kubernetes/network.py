"""Simulates the pod network and the cluster's DNS. All pods share one bridge, on which the real
kube-proxy translates the addresses of Services."""
import ipaddress
import subprocess
import time
import types

from lib import processes
from lib.cell import wait_for
from lib.names_world import Names, run

# NodeLocal DNSCache remembers for this long that a name does not exist.
DENIAL_S = 5


def endpoint(address, port):
    return f"[{address}]:{port}" if ":" in address else f"{address}:{port}"


class Network:
    """Has either IPv4 or IPv6 addresses, apart from loopback."""

    def __init__(self, ipv6):
        self.pods = ipaddress.ip_network("fd77::/64" if ipv6 else "10.77.0.0/16")
        self.services = "fd78::/112" if ipv6 else "10.78.0.0/24"
        self.gateway = str(self.pods[1])
        self.iptables = "ip6tables" if ipv6 else "iptables"
        self.suffix = f"/{self.pods.prefixlen}" + (" nodad" if ipv6 else "")
        for name, value in {"ipv6/conf/all/forwarding" if ipv6 else "ipv4/ip_forward": 1,
                            "ipv4/conf/all/send_redirects": 0,
                            "ipv4/conf/default/send_redirects": 0,
                            f"bridge/bridge-nf-call-{self.iptables}": 1}.items():
            with open(f"/proc/sys/net/{name}", "w", encoding="ascii") as f:
                f.write(str(value))
        run("sh", "-ec", f"""
            ip link add pods address 02:00:00:00:00:01 up type bridge mcast_snooping 0
            ip address add {self.gateway}{self.suffix} dev pods
            ip route add {self.services} dev pods""")

    def attach(self, number):
        """Returns a process that holds a new network namespace with the address of this number."""
        holder = subprocess.Popen(["unshare", "--net", "sleep", "infinity"])
        wait_for("a network", lambda: processes.name_of(holder.pid) == "sleep")
        run("sh", "-ec", f"""
            ip link add pod{number} master pods up type veth peer name eth0 netns {holder.pid}
            ip link set pod{number} type bridge_slave hairpin on
            nsenter --net=/proc/{holder.pid}/ns/net ip -batch - <<END
                link set lo up
                address add {self.pods[number]}{self.suffix} dev eth0
                link set eth0 up
                route add {self.services} via {self.gateway}\nEND""")
        return holder

    def drop(self, address, is_dropped):
        for side in "-s", "-d":
            run(self.iptables, "-w", "-t", "mangle", "-A" if is_dropped else "-D", "FORWARD", side,
                address, "-j", "DROP")


class ClusterNames(Names):
    """Serves the names of Services and their pods. After cache(), each node has a cache."""

    def __init__(self, address, nodes):
        self.nodes, self.node_of, self.caches, self.cache_s = list(nodes), {}, {}, 0
        super().__init__(address)

    def cache(self, seconds=30, staggered=True):
        """Fills every node's cache now. The caches behave as if they were in constant use: an entry
        is fetched again as soon as it expires. If `staggered`, the nodes' entries expire at
        different times; otherwise all stay for the full time. 0 seconds removes the caches."""
        now, self.cache_s = time.monotonic(), seconds
        self.caches = {
            node: {name: (address, now + seconds * (1 - staggered * i / len(self.nodes)))
                   for name, address in self.dns.items()}
            for i, node in enumerate(self.nodes) if seconds}

    def update(self, services, slices):
        dns = {f"{name}.{namespace}.svc": service["spec"]["clusterIP"]
               for (namespace, name), service in services.items()
               if service["spec"].get("clusterIP", "None") != "None"}
        for (namespace, _), s in slices.items():
            service = f"{s['metadata']['labels']['kubernetes.io/service-name']}.{namespace}.svc"
            dns.update({f"{e['hostname']}.{service}": e["addresses"][0]
                        for e in s["endpoints"] or []
                        if "hostname" in e and e["conditions"]["ready"]})
        self.dns = {name + domain: dns[name] for name in dns for domain in ("", ".cluster.local")}
        now = time.monotonic()
        for cache in self.caches.values():
            for name in cache.keys() | self.dns.keys():
                if cache.setdefault(name, (None, now + DENIAL_S))[1] <= now:
                    address = self.dns.get(name)
                    cache[name] = address, now + (self.cache_s if address else DENIAL_S)

    def serve(self):
        while True:
            question, client = self.socket.recvfrom(512)
            cache = self.caches.get(self.node_of.get(client[0]))
            if cache is None:
                answer = self.answer(question)
            else:
                dns = {name: address for name, (address, _) in cache.copy().items()}
                answer = Names.answer(types.SimpleNamespace(dns=dns, services={}), question)
            self.socket.sendto(answer, client)
