package chubby_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	chubby "chubby.invalid/chubby.git/libchubby/go"
	"chubby.invalid/chubby.git/libchubby/go/chubbytest"
)

// metric returns a metric of the replica with that client address, or -1 if it does not answer.
func metric(server, name string) int {
	host, port, _ := net.SplitHostPort(server)
	web := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	answer, err := web.Get(fmt.Sprintf("http://%s:%d/metrics", host, must(strconv.Atoi(port))+200))
	if err != nil {
		return -1
	}
	defer answer.Body.Close()
	page, _ := io.ReadAll(answer.Body)
	found := regexp.MustCompile(`(?m)^chubby_` + name + ` (\d+)$`).FindSubmatch(page)
	if found == nil {
		return -1
	}
	return must(strconv.Atoi(string(found[1])))
}

func TestCrowdFailsOverWithoutHandshakes(t *testing.T) {
	const holders = 110 // The master announces a crowd from 101 sessions on.
	ctx, cell := t.Context(), chubbytest.Start(t, chubbytest.Options{Replicas: 3, TLS: true})
	servers := cell.Config.Servers
	var clients []*chubby.Client
	var locks []*chubby.Lock
	for i := range holders {
		client := cell.Client(t)
		if clients = append(clients, client); i == 0 {
			client.MakeEphemeral("/ls/local/member")
		} else if i == 1 {
			locks = append(locks, must(client.Lock(ctx, "/ls/local/taken")))
		} else if i == 2 {
			go client.Lock(ctx, "/ls/local/taken")
		} else {
			locks = append(locks, must(client.Lock(ctx, fmt.Sprint("/ls/local/job-", i))))
		}
	}
	awaitStandby := func() {
		eventually(t, "the standby connections", func() bool {
			return !slices.ContainsFunc(clients, func(c *chubby.Client) bool { return c.Standby() != 2 })
		})
	}
	// The metrics may be a second old.
	awaitConnections := func(wanted int) {
		eventually(t, fmt.Sprint(wanted, " connections at each replica"), func() bool {
			return !slices.ContainsFunc(servers,
				func(server string) bool { return metric(server, "tls_connections") != wanted })
		})
	}
	awaitStandby()
	awaitConnections(holders)
	master := slices.Index(servers, clients[0].Master())
	handshakes := func() (sum int) {
		for _, server := range slices.Delete(slices.Clone(servers), master, master+1) {
			sum += metric(server, "tls_handshakes_total")
		}
		return sum
	}
	before := handshakes()

	pid := must(os.ReadFile(filepath.Join(cell.Dir, strconv.Itoa(master+1), "pid")))
	is(t, syscall.Kill(must(strconv.Atoi(strings.TrimSpace(string(pid)))), syscall.SIGKILL), nil)
	for _, client := range clients {
		eventually(t, "the next master", func() bool { return client.Ping(ctx) == nil })
	}
	awaitStandby() // The cell restarts the replica.
	awaitConnections(holders)
	if opened := handshakes() - before; opened > holders/10 {
		t.Errorf("the failover took %d handshakes", opened)
	}
	if opened := metric(servers[master], "tls_handshakes_total"); opened > holders+holders/10 {
		t.Errorf("the restarted replica had %d handshakes", opened)
	}
	for _, lock := range locks {
		is(t, lock.Context().Err(), nil)
	}

	for _, client := range clients {
		is(t, client.Close(), nil)
	}
	awaitConnections(0)
	awaitNoGoroutines(t)
}
