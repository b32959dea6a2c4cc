"""The nodes of a cluster. Each is a machine with its own kubelet, containerd, kube-proxy, pod
network and local volumes. The test's own network namespace is the router between them."""
from __future__ import annotations

import ipaddress
import json
import resource
from typing import TYPE_CHECKING, Any

from lib.cell import wait_for
from lib.names_world import run

from machines import HANG_S, Machine, start_switch

if TYPE_CHECKING:
    from cluster import Cluster

CNI = "/usr/lib/cni"
# A volume is used only once.
VOLUMES = 16
# The kubelet requires these settings of the whole host. It sees private copies instead.
KERNEL = {"vm/overcommit_memory": 1, "vm/panic_on_oom": 0, "kernel/panic": 10,
          "kernel/panic_on_oops": 1, "kernel/keys/root_maxkeys": 1000000,
          "kernel/keys/root_maxbytes": 25000000}
CONTAINERD = f"""
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs",
                    "io.containerd.snapshotter.v1.btrfs"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "docker.io/library/pause:local"
restrict_oom_score_adj = true
disable_apparmor = true
cni = {{bin_dir = "{CNI}", conf_dir = "/run/cni"}}
"""
KUBELET = {
    "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration",
    "clusterDomain": "cluster.local", "resolvConf": "",
    "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
    "authorization": {"mode": "AlwaysAllow"},
    # These keep the kubelet from changing the host, and from reacting to its state.
    "protectKernelDefaults": True, "cgroupsPerQOS": False, "enforceNodeAllocatable": [],
    "cgroupDriver": "cgroupfs", "oomScoreAdj": 0, "failSwapOn": False,
    "maxOpenFiles": resource.getrlimit(resource.RLIMIT_NOFILE)[1],
    "evictionHard": {"memory.available": "100Mi"}, "imageGCHighThresholdPercent": 100,
    "volumePluginDir": "/var/lib/kubelet/exec",
    # By default, the backoff between restarts grows from 10 seconds to 5 minutes.
    "featureGates": {"KubeletCrashLoopBackOffMax": True},
    "crashLoopBackOff": {"maxContainerRestartPeriod": "5s"}}


def endpoint(address: str, port: int) -> str:
    return f"[{address}]:{port}" if ":" in address else f"{address}:{port}"


class Network:
    """The addresses of a cluster, which are either all IPv4 or all IPv6."""

    def __init__(self, ipv6: bool) -> None:
        self.ipv6, self.iptables = ipv6, "ip6tables" if ipv6 else "iptables"
        self.pods, self.services, self.nodes = map(ipaddress.ip_network, (
            ("fd77::/56", "fd78::/112", "fd79::/64") if ipv6 else
            ("10.77.0.0/16", "10.78.0.0/24", "10.79.0.0/24")))
        self.router, self.name_server = str(self.nodes[1]), str(self.services[10])

    def settings(self, filters_bridges: bool) -> str:
        """Returns the command that makes a network namespace a router."""
        return (f"sysctl -qw net.bridge.bridge-nf-call-{self.iptables}={filters_bridges:d} " + (
            "net.ipv6.conf.all.forwarding=1 net.ipv6.conf.default.accept_dad=0" if self.ipv6 else
            "net.ipv4.ip_forward=1 net.ipv4.conf.{all,default}.send_redirects=0"))

    def start_router(self) -> None:
        run("bash", "-ec", self.settings(False))
        start_switch(f"{self.router}/{self.nodes.prefixlen}")
        # Without these ICMP messages, a node that has lost power is silent.
        icmp = ["icmpv6", "--icmpv6-type"] if self.ipv6 else ["icmp", "--icmp-type"]
        for kind in "destination-unreachable", "redirect":
            run(self.iptables, "-w", "-A", "OUTPUT", "-p", *icmp, kind, "-j", "DROP")


class Node(Machine):
    def __init__(self, cluster: Cluster, number: int, zone: str, taint: str = "") -> None:
        super().__init__(f"node-{number}")
        self.cluster, self.zone, self.taint = cluster, zone, taint
        self.address = str(cluster.network.nodes[10 + number])
        self.pod_network = str(list(cluster.network.pods.subnets(8))[number])
        self.has_images = False

    def boot(self) -> None:
        super().boot()
        self.connect()
        self.start_containerd()
        self.start_kubelet()

    def connect(self) -> None:
        network = self.cluster.network
        self.shell(network.settings(True))
        self.plug_in(f"{self.address}/{network.nodes.prefixlen}")
        run("ip", "route", "replace", self.pod_network, "via", self.address)
        self.shell(f"ip route add default via {network.router}; mkdir /run/cni")
        self.path("/run/cni/pods.conflist").write_text(json.dumps({
            "cniVersion": "1.0.0", "name": "pods", "plugins": [{
                "type": "bridge", "isDefaultGateway": True, "hairpinMode": True,
                "ipam": {"type": "host-local", "subnet": self.pod_network}}]}))

    def start_containerd(self) -> None:
        # Real pods do not compete with the control plane and with other nodes for processors.
        # Here, their bursts could delay a replica for longer than the master's lease.
        cpu, = (group for name, group in self.cgroups.items() if "cpu" in name.split(","))
        (cpu / "k8s.io").mkdir(exist_ok=True)
        (cpu / "k8s.io/cpu.shares").write_text("20480")
        (cpu / "cpu.shares").write_text("4096")
        self.path("/run/containerd.toml").write_text(CONTAINERD)
        self.serve("containerd", "--config=/run/containerd.toml")
        wait_for("containerd", self.path("/run/containerd/containerd.sock").exists, HANG_S)
        for image in [] if self.has_images else self.cluster.images:
            self.run("ctr", "-n", "k8s.io", "images", "import", image.archive)
            if image.alias:
                self.run("ctr", "-n", "k8s.io", "images", "tag",
                         *(f"docker.io/library/{name}" for name in (image.name, image.alias)))
        self.has_images = True

    def start_kubelet(self) -> None:
        network, config = self.cluster.network, f"--kubeconfig={self.cluster.env['KUBECONFIG']}"
        self.shell(f"mkdir -p /var/lib/volumes/{{1..{VOLUMES}}}\n" + "\n".join(
            f"echo {value} >/run/setting-{i}; mount --bind /run/setting-{i} /proc/sys/{name}"
            for i, (name, value) in enumerate(KERNEL.items())))
        taints = [{"key": self.taint, "effect": "NoSchedule"}] if self.taint else []
        self.path("/run/kubelet.json").write_text(json.dumps({
            **KUBELET, "clusterDNS": [network.name_server], "registerWithTaints": taints}))
        self.serve("kubelet", config, "--config=/run/kubelet.json", f"--node-ip={self.address}",
                   f"--node-labels=topology.kubernetes.io/zone={self.zone}")
        # The zeros keep kube-proxy from changing settings of the host.
        self.serve("kube-proxy", config, "--proxy-mode=iptables", f"--cluster-cidr={network.pods}",
                   f"--bind-address={self.address}", "--conntrack-max-per-core=0",
                   "--conntrack-tcp-timeout-established=0", "--conntrack-tcp-timeout-close-wait=0",
                   "--oom-score-adj=0", "--iptables-localhost-nodeports=false")

    def volumes(self) -> list[dict[str, Any]]:
        """Returns the node's PersistentVolumes."""
        here = {"key": "kubernetes.io/hostname", "operator": "In", "values": [self.name]}
        return [{"apiVersion": "v1", "kind": "PersistentVolume",
                 "metadata": {"name": f"{self.name}-{i}"},
                 "spec": {"storageClassName": "local", "capacity": {"storage": "100Gi"},
                          "accessModes": ["ReadWriteOnce"],
                          "local": {"path": f"/var/lib/volumes/{i}"},
                          "nodeAffinity": {"required": {
                              "nodeSelectorTerms": [{"matchExpressions": [here]}]}}}}
                for i in range(1, VOLUMES + 1)]

    def isolate(self, address: str, is_isolated: bool) -> None:
        """Drops the packets between a pod of this node and all other pods, except those of DNS."""
        network = self.cluster.network
        self.shell("\n".join(
            f"{network.iptables} -w -t mangle -{'A' if is_isolated else 'D'} FORWARD -p tcp "
            f"-s {source} -d {destination} -j DROP"
            for source, destination in ((address, network.pods), (network.pods, address))))
