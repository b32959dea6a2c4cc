//go:build linux

package chubby_test

import (
	"context"
	"encoding/binary"
	"net"
	"os"
	"os/exec"
	"runtime"
	"runtime/pprof"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"

	"chubby.invalid/chubby.git/libchubby/go/chubbytest"
)

// answerDNS resolves any name to 127.0.0.host, for an hour.
func answerDNS(conn net.Conn, host byte) {
	defer conn.Close()
	var m dnsmessage.Message
	query := make([]byte, 1024)
	if n, err := conn.Read(query); err != nil || m.Unpack(query[2:n]) != nil {
		return
	}
	m.Response, m.Authoritative = true, true
	if q := m.Questions[0]; q.Type == dnsmessage.TypeA {
		m.Answers = []dnsmessage.Resource{{Body: &dnsmessage.AResource{A: [4]byte{127, 0, 0, host}},
			Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class, TTL: 3600}}}
	}
	reply := must(m.Pack())
	_, _ = conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(reply))), reply...))
}

// isInOwnProcess reports whether the test runs alone, as it must to replace the resolver. If not,
// it runs the test in a new process. Replace the resolver before anything dials: every dial reads it.
func isInOwnProcess(t *testing.T) bool {
	t.Parallel()
	if os.Getenv("OWN_RESOLVER") != "" {
		return true
	}
	again := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	again.Env = append(os.Environ(), "OWN_RESOLVER=1")
	if said, err := again.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, said)
	}
	return false
}

func TestCloseEndsHangingLookup(t *testing.T) {
	if !isInOwnProcess(t) {
		return
	}
	var isClosed, wasCancelled atomic.Bool
	hanging := make(chan struct{}, 100)
	net.DefaultResolver = &net.Resolver{PreferGo: true,
		Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
			if ctx.Err() == nil {
				hanging <- struct{}{}
			}
			if <-ctx.Done(); isClosed.Load() && ctx.Err() == context.Canceled {
				wasCancelled.Store(true)
			}
			return nil, ctx.Err()
		}}
	cell := chubbytest.Start(t, chubbytest.Options{})
	goroutines := runtime.NumGoroutine()
	cell.Config.Servers = append(cell.Config.Servers, "silent.test:7401")
	c := cell.Client(t)
	must(c.Lock(t.Context(), path))
	for len(hanging) > 0 { // These queries may be about to time out.
		<-hanging
	}
	<-hanging
	isClosed.Store(true)
	equal(t, c.Close(), nil)
	for ctx := timeout(t, time.Minute); runtime.NumGoroutine() > goroutines; time.Sleep(time.Millisecond) {
		if ctx.Err() != nil {
			_ = pprof.Lookup("goroutine").WriteTo(os.Stdout, 1)
			t.Fatal("goroutines are left")
		}
	}
	eventually(t, "the lookup to be cancelled", wasCancelled.Load)
}

func TestNameWithUnderscoreChangesAddress(t *testing.T) {
	if !isInOwnProcess(t) {
		return
	}
	var host atomic.Int32
	net.DefaultResolver = &net.Resolver{PreferGo: true,
		Dial: func(context.Context, string, string) (net.Conn, error) {
			near, far := net.Pipe()
			go answerDNS(far, byte(host.Load()))
			return near, nil
		}}
	cell := chubbytest.Start(t, chubbytest.Options{})
	_, port, _ := net.SplitHostPort(cell.Config.Servers[0])
	cell.Config.Servers = []string{"shop_chubby:" + port}
	cell.Config.ConnectTimeout = time.Minute
	c := cell.Client(t)
	host.Store(2) // Nothing listens there, and the client must not keep that address.
	equal(t, c.Ping(timeout(t, time.Second/4)) != nil, true)
	host.Store(1)
	must(c.Lock(t.Context(), path))
}
