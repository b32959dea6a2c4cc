"""The services of a replica, a gateway and an application under a real systemd, in a container of
its own: this machine's files behind an overlay, and no network. What happens there leaves nothing
behind.
"""
import os
import shutil
import subprocess
import tempfile

from lib import cases
from lib import cell as cells
from lib.cases import case
from lib.cell import TOP


# Runs once when the container is up, and ends it.
UNIT = """[Unit]
DefaultDependencies=no
After=basic.target
Requires=basic.target
SuccessAction=exit-force
FailureAction=exit-force
[Service]
Type=oneshot
TimeoutStartSec=100
ExecStart=/bin/bash /test/script
StandardOutput=file:/test/out
StandardError=file:/test/err
"""

# The program of the example unit. Its helper has no session file, and outlives it until told to go.
BILLING = """#!/bin/sh
trap '' TERM
until [ -e /run/helper-may-exit ]; do sleep 0.05; done &
trap - TERM
exec chubby lock --lease 60 --lock-delay 0 /ls/s/billing -- sleep 600
"""

SCRIPT = """
cp /test/chubbyd /test/chubby /usr/bin
systemd-sysusers /test/chubbyd.sysusers
mkdir -p /etc/chubby /etc/systemd/system/chubbyd.service.d
cp /test/chubbyd.conf /test/chubby-gateway.conf /etc/chubby
cp /test/chubbyd.service /test/chubby-gateway.service /test/billing.service /etc/systemd/system
ip link set lo up
rm -rf /var/lib/chubby
chubbyd init --cell s --out /made --replica 1=127.0.0.1:7401,127.0.0.1:7501,127.0.0.1:7601
export CHUBBY_SERVERS=127.0.0.1:7401 CHUBBY_CELL=s

# Its name, and the exit status of the command.
tell() { name=$1; shift; timeout 25 "$@"; echo "$name $?" >>/test/told; }
set_to() { sed -i "s|^#\\?$1 = .*|$1 = $2|" "/etc/chubby/${3:-chubbyd}.conf"; }
# Waits for the file; tell() gives up after 25 seconds.
backup_made() { until ls /mnt/nas/chubby/*.backup; do sleep 0.1; done; }
# Waits for a line, since audit log and journal are written a moment later.
audited() { until grep -q "$1" /var/log/chubby.log; do sleep 0.1; done; }
logged() { until journalctl -u "${2:-chubbyd}" | grep -q "$1"; do sleep 0.1; done; }
eventually() { until "$@"; do sleep 0.1; done; }
is_held() { chubby who --json "$1" | jq -en 'input.holders | length == 1'; }
has_state() { [ "$(systemctl show --property SubState --value "$1")" = "$2" ]; }
has_deaths() { [ "$(chubby history --json "$1" | jq -r '.holds[].end' | grep -c died)" = "$2" ]; }
export -f backup_made audited logged eventually is_held has_state has_deaths

cp -r /made/1 /var/lib/chubby
chown -R chubby: /var/lib/chubby
tell check chubbyd run --check --config /etc/chubby/chubbyd.conf

# The file server is away, and the unit names its directory.
printf '[Service]\\nReadWritePaths=/mnt/nas/chubby\\n' >/etc/systemd/system/chubbyd.service.d/a.conf
set_to backup-directory /mnt/nas/chubby
set_to backup-every 1s
install -o chubby /dev/null /var/log/chubby.log
set_to audit-log /var/log/chubby.log
systemctl daemon-reload
tell no-backup-disk systemctl start chubbyd
tell check-beside chubbyd run --check --config /etc/chubby/chubbyd.conf
tell serves chubby put --timeout 20s /ls/s/a 1
tell audit-in-var-log bash -c 'audited \\"/ls/s/a\\"'
mkdir -p /mnt/nas
mount -t tmpfs none /mnt/nas
install -d -o chubby /mnt/nas/chubby
tell backup-disk-is-back bash -c backup_made
inside="nsenter --mount --target $(systemctl show --property MainPID --value chubbyd)"
tell srv-is-open $inside touch /srv/file
tell etc-is-closed $inside touch /etc/file
tell usr-is-closed $inside touch /usr/file

set_to lease-ms 1s
tell slip systemctl reload chubbyd
tell serves-after-slip chubby cat /ls/s/a
set_to lease-ms 500
tell reload systemctl reload chubbyd

# A gateway, with TLS for its clients.
chubby pki init /ca --cell s
chubby pki issue replica 1 127.0.0.1 --pki /ca --out /etc/chubby/gateway
chubby pki issue client a --pki /ca --out /a
chown -R chubby-gateway: /etc/chubby/gateway
set_to servers $CHUBBY_SERVERS chubby-gateway
set_to zookeeper-tls /etc/chubby/gateway/client-port chubby-gateway
tell gateway systemctl start chubby-gateway
tell gateway-has-root chubby stat /ls/s/zookeeper/zookeeper/config
tell gateway-answers sh -c 'printf ruok | openssl s_client -quiet -connect 127.0.0.1:2181 \\
    -cert /a/tls.crt -key /a/tls.key | grep imok'
gateway=$(systemctl show --property MainPID --value chubby-gateway)
tell gateway-writes nsenter --mount --target $gateway touch /srv/file
tell gateway-reads-data setpriv --reuid "$(stat -c %u /proc/$gateway)" ls /var/lib/chubby
set_to max-connections many chubby-gateway
tell gateway-slip systemctl reload chubby-gateway
set_to max-connections 7 chubby-gateway
tell gateway-reload systemctl reload chubby-gateway
tell gateway-has-reloaded bash -c 'logged "changed max-connections" chubby-gateway'
systemctl stop chubby-gateway

# The same service with the HTTP API, set up as for other machines.
secret=$(openssl rand -hex 32)
echo "ci /ls/s/ci $secret" >/secrets
install -m 640 -g chubby-gateway /secrets /etc/chubby/gateway/http-secrets
chubby mkdir /ls/s/ci
cp /test/chubby-gateway.conf /etc/chubby
set_to servers $CHUBBY_SERVERS chubby-gateway
set_to cell s chubby-gateway
set_to http 127.0.0.1:7480 chubby-gateway
set_to http-tls /etc/chubby/gateway/client-port chubby-gateway
set_to http-secrets /etc/chubby/gateway/http-secrets chubby-gateway
curl="curl -fsS --retry 5 --cacert /a/ca.crt"
url="https://127.0.0.1:7480/v1/claims/ls/s/ci/deploy?id=run-1"
tell http systemctl start chubby-gateway
tell http-without-secret $curl -X PUT "$url&for=10m"
tell http-claim $curl --oauth2-bearer $secret -X PUT "$url&for=10m"
tell http-claim-is-held bash -c 'is_held /ls/s/ci/deploy'
tell http-reload systemctl reload chubby-gateway
tell http-release $curl --oauth2-bearer $secret -X DELETE "$url"
tell http-claim-is-gone chubby lock --try /ls/s/ci/deploy -- true
systemctl stop chubby-gateway

# The example application crashes. Its lease is longer than any wait of tell().
systemd-sysusers --inline 'u billing -'
install -D /test/billing /usr/local/bin/billing
env | grep ^CHUBBY_ >/etc/default/billing
tell billing systemctl start billing
tell billing-holds bash -c 'eventually is_held /ls/s/billing'
systemctl kill --kill-whom=main --signal=KILL billing
tell billing-waits-for-helper bash -c 'eventually has_state billing stop-sigterm'
tell billing-is-not-reported-yet bash -c 'is_held /ls/s/billing'
touch /run/helper-may-exit
tell billing-is-reported bash -c 'eventually has_deaths /ls/s/billing 1'
tell billing-holds-again bash -c 'eventually is_held /ls/s/billing'
tell billing-stops systemctl stop billing
tell billing-has-released chubby lock --try /ls/s/billing -- true
tell billing-stop-is-no-death bash -c 'has_deaths /ls/s/billing 1'

# To a larger disk: by a link, and by the settings.
systemctl stop chubbyd
mkdir /data
mv /var/lib/chubby /data/chubby
ln -s /data/chubby /var/lib/chubby
tell link systemctl start chubbyd
tell same-data chubby cat --timeout 20s /ls/s/a
systemctl stop chubbyd
mv /data/chubby /srv/chubby
set_to data /srv/chubby
tell other-data systemctl start chubbyd
systemctl stop chubbyd

# As `chubbyd join` by root leaves it.
rm /var/lib/chubby
mv /srv/chubby /var/lib/chubby
chown -R root: /var/lib/chubby
set_to data /var/lib/chubby
tell made-by-root systemctl start chubbyd

# Where the service sees nothing.
systemctl stop chubbyd
mv /var/lib/chubby /home/chubby
set_to data /home/chubby
tell hidden systemctl start chubbyd
journalctl --sync
tell hidden-and-why bash -c 'logged "sandbox .*ProtectHome=no"'
journalctl -u chubbyd -u chubby-gateway -u billing --no-pager -o cat >/test/log
"""

NOT_ZERO = {"etc-is-closed", "usr-is-closed", "slip", "hidden", "gateway-writes",
            "gateway-reads-data", "gateway-slip", "http-without-secret"}


def boot(at):
    for name in ("build/daemon/chubbyd", "build/cli/chubby", "deploy/chubbyd.conf",
                 "deploy/chubbyd.service", "deploy/chubby-gateway.conf",
                 "deploy/chubby-gateway.service", "deploy/debian/chubbyd.sysusers",
                 "deploy/examples/billing.service"):
        path = os.path.join(TOP, name) if name.startswith("deploy") else \
            os.path.join(cells.BUILD, name.removeprefix("build/"))
        shutil.copy(path, at)
    for name, text in (("script", SCRIPT), ("test.service", UNIT), ("billing", BILLING)):
        with open(f"{at}/{name}", "w", encoding="utf-8") as f:
            f.write(text)
    os.mkdir(f"{at}/root")
    # The root is mounted in a namespace of its own: what removes the directory later meets nothing.
    return subprocess.run(
        ["unshare", "--mount", "sh", "-ec", 'mount --bind / "$1/root"; exec systemd-nspawn --quiet '
         '--directory="$1/root" --volatile=overlay --private-network --machine="chubby-test-$$" '
         '--register=no --keep-unit --bind="$1:/test" '
         '--bind-ro="$1/test.service:/etc/systemd/system/test.service" '
         '--boot systemd.unit=test.service', "boot", at],
        stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=150, check=False)


@case
def service():
    """the service starts where its disks are away, elsewhere, links or root's; a slip is told;
    a gateway serves ZooKeeper and HTTP clients in its sandbox, and is reloaded; the example unit
    reports a crashed holder after its last process has exited"""
    cases.needs_root("start a container")
    cases.needs("systemd-nspawn", "curl", "jq")
    with tempfile.TemporaryDirectory(prefix="chubby-systemd-") as at:
        booted = boot(at)

        def read(name):
            if not os.path.exists(f"{at}/{name}"):
                return ""
            with open(f"{at}/{name}", encoding="utf-8", errors="replace") as f:
                return f.read()
        told = dict(line.split() for line in read("told").splitlines())
        wanted = [line.split()[1] for line in SCRIPT.splitlines() if line.startswith("tell ")]
        wrong = [name for name in wanted if name not in told or
                 (told[name] == "0") == (name in NOT_ZERO)]
        assert not wrong, f"{wrong} of {told}\n{booted.stdout[-500:]}{booted.stderr[-500:]}" \
            f"{read('err')[-2000:]}\n{read('log')[-4000:]}"
