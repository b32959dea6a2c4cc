//go:build linux

package chubby

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

// A testDNS is the resolver of the process during a test, which therefore cannot be parallel.
type testDNS struct {
	records sync.Map // []string, by name
	holds   sync.Map // by name, a channel that delays the answers until it is closed
}

var currentDNS atomic.Pointer[testDNS]

// The resolver is replaced only once, because every dial reads it, even one of a finished test.
func init() {
	net.DefaultResolver = &net.Resolver{PreferGo: true,
		Dial: func(context.Context, string, string) (net.Conn, error) {
			near, far := net.Pipe()
			go cmp.Or(currentDNS.Load(), new(testDNS)).answer(far)
			return near, nil
		}}
}

func newDNS(t *testing.T) *testDNS {
	dns := new(testDNS)
	currentDNS.Store(dns)
	t.Cleanup(func() {
		currentDNS.Store(nil)
		names.mu.Lock()
		defer names.mu.Unlock()
		names.entries = nil
	})
	return dns
}

func (dns *testDNS) set(host string, ips ...string) { dns.records.Store(host, ips) }

func (dns *testDNS) hold(t *testing.T, host string) (release func()) {
	held := make(chan struct{})
	dns.holds.Store(host, held)
	release = sync.OnceFunc(func() { close(held) })
	t.Cleanup(release)
	return release
}

func (dns *testDNS) answer(pipe net.Conn) {
	defer pipe.Close()
	var m dnsmessage.Message
	query := make([]byte, 1024)
	if n, err := pipe.Read(query); err != nil || m.Unpack(query[2:n]) != nil {
		return
	}
	q := m.Questions[0]
	host := strings.TrimSuffix(q.Name.String(), ".")
	if held, ok := dns.holds.Load(host); ok {
		<-held.(chan struct{})
	}
	m.Response, m.Authoritative = true, true
	if ips, ok := dns.records.Load(host); !ok {
		m.RCode = dnsmessage.RCodeNameError
	} else if q.Type == dnsmessage.TypeA {
		for _, ip := range ips.([]string) {
			m.Answers = append(m.Answers, dnsmessage.Resource{
				Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class},
				Body:   &dnsmessage.AResource{A: netip.MustParseAddr(ip).As4()}})
		}
	}
	reply, _ := m.Pack()
	_, _ = pipe.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(reply))), reply...))
}

// resolve waits for a lookup, and returns what the table remembers afterwards.
func (t *nameTable) resolve(host string) []string {
	l, _ := t.lookUp(host)
	<-l.done
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.entries[host].ips
}

func TestNameTableIsBounded(t *testing.T) {
	dns, table := newDNS(t), new(nameTable)
	var many []string
	for i := range 2 * maxAddresses {
		many = append(many, fmt.Sprint("127.0.0.", i+1))
	}
	dns.set("used.test", many...)
	table.resolve("used.test")
	dns.hold(t, "unused.test")
	hanging, _ := table.lookUp("unused.test")
	for i := range 2 * maxNames {
		table.mu.Lock()
		table.entry(fmt.Sprint("n", i))
		table.entry("used.test")
		table.mu.Unlock()
	}
	<-hanging.done
	if n, ips := len(table.entries), table.entries["used.test"].ips; n != maxNames ||
		len(ips) != maxAddresses || !errors.Is(hanging.err, context.Canceled) {
		t.Fatalf("%d names, %d addresses of the used one; the forgotten lookup: %v", n, len(ips), hanging.err)
	}
}

func TestOneLookupForEachName(t *testing.T) {
	dns, table := newDNS(t), new(nameTable)
	dns.set("slow.test", "127.0.0.1")
	dns.set("quick.test", "127.0.0.2")
	release := dns.hold(t, "slow.test")
	first, _ := table.lookUp("slow.test")
	table.refresh("slow.test", 0)
	if second, _ := table.lookUp("slow.test"); second != first {
		t.Fatal("a second lookup has started")
	}
	if table.resolve("quick.test") == nil {
		t.Fatal("the other name has no address")
	}
	release()
	<-first.done
	if table.refresh("slow.test", 0); table.entries["slow.test"].pending != nil {
		t.Fatal("a fresh answer is looked up again")
	}
}

func TestLargeCellsRefreshRarely(t *testing.T) {
	const returnWithin = 4900 * time.Millisecond // of 5,000 sessions
	dns, pauses := newDNS(t), map[time.Duration]bool{}
	dns.set("known.test", "127.0.0.1")
	for range 20 {
		table := new(nameTable)
		table.resolve("known.test")
		pause := table.refresh("known.test", returnWithin)
		if pause < 12*time.Minute || pause > 25*time.Minute {
			t.Fatal("the name is looked up again after", pause)
		}
		pauses[pause.Truncate(time.Minute)] = true
		if pause = table.refresh("known.test", 0); pause > resolveInterval {
			t.Fatal("in a small cell, the name is looked up again after", pause)
		}
	}
	if len(pauses) < 3 {
		t.Fatal("the processes stay in step:", pauses)
	}
}

func TestRetriesBackOffToTheInterval(t *testing.T) {
	newDNS(t)
	for returnWithin, interval := range map[time.Duration]time.Duration{
		0: resolveInterval, 4 * time.Second: 10 * time.Minute} {
		table, want := &nameTable{factor: pauseFactor}, time.Second
		for range 70 { // A backoff that went on doubling would overflow.
			table.resolve("a.test") // Dials do not count as retries.
			table.resolve("a.test")
			// An end in the future shows the pause without a race against the clock.
			e := table.entries["a.test"]
			e.endedAt = time.Now().Add(time.Hour)
			pause := table.refresh("a.test", returnWithin) - time.Until(e.endedAt)
			if pause < want || pause >= want+want/2 {
				t.Fatal("a pause of", pause, "instead of", want)
			}
			e.endedAt = time.Now().Add(-want)
			table.refresh("a.test", returnWithin)
			want = min(2*want, interval)
		}
		table.resolve("a.test")
	}
}

func TestOnlyAddressesReplaceAnEntry(t *testing.T) {
	dns, table := newDNS(t), new(nameTable)
	expect := func(want ...string) {
		t.Helper()
		if got := table.resolve("a.test"); !slices.Equal(got, want) {
			t.Fatal(got, "instead of", want)
		}
	}
	expect()
	dns.set("a.test", "127.0.0.1", "127.0.0.2")
	expect("127.0.0.1", "127.0.0.2")
	dns.records.Delete("a.test")
	expect("127.0.0.1", "127.0.0.2")
	dns.set("a.test", "127.0.0.3")
	expect("127.0.0.3")
}

func TestLiteralsAreNotResolved(t *testing.T) {
	s := new(session)
	s.keepResolving([]string{"127.0.0.1:1", "[::1]:1", "[fe80::1%lo]:1", "unix:/a", "unix:/a:b"})
	if s.stopResolving != nil {
		t.Fatal("a goroutine has started")
	}
}

// An answerer replies to FindMaster. A nil answerer is a frozen replica.
type answerer func() (*pb.FindMasterReply, error)

func isMaster() (*pb.FindMasterReply, error) { return &pb.FindMasterReply{Self: true}, nil }

func refusesWith(code pb.Code) answerer {
	return func() (*pb.FindMasterReply, error) {
		detail, _ := proto.Marshal(&pb.Error{Code: code})
		told := status.New(codes.Unknown, "").Proto()
		told.Details = []*anypb.Any{{TypeUrl: "type.googleapis.com/chubby.v1.Error", Value: detail}}
		return nil, status.ErrorProto(told)
	}
}

// serveAt starts servers at 127.0.0.1, 127.0.0.2 and so on, and returns their common port.
func serveAt(t *testing.T, answerers ...answerer) (port string) {
	port = "0"
	for i, answer := range answerers {
		listener, err := net.Listen("tcp", fmt.Sprintf("127.0.0.%d:%s", i+1, port))
		if err != nil {
			t.Fatal(err)
		}
		_, port, _ = net.SplitHostPort(listener.Addr().String())
		server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
			reply, err := answer()
			if err != nil {
				return err
			}
			return stream.SendMsg(reply)
		}))
		t.Cleanup(func() { server.Stop(); listener.Close() })
		if answer != nil {
			go server.Serve(listener)
		}
	}
	return port
}

func expectMasterAt(t *testing.T, server, ip string) {
	t.Helper()
	s := &session{id: 1, master: server, route: route{servers: []string{server}}}
	defer s.standby.clear()
	ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second) // less than a handshake may take
	defer cancel()
	c, err := s.find(ctx, false)
	if err != nil {
		t.Fatal(err, s.trouble)
	}
	if c.close(); *c.ip.Load() != ip {
		t.Fatal("the master was found at", *c.ip.Load())
	}
}

func TestNameIsListOfServers(t *testing.T) {
	for name, first := range map[string]answerer{"frozen": nil, "partitioned": refusesWith(pb.Code_UNAVAILABLE)} {
		t.Run(name, func(t *testing.T) {
			newDNS(t).set("cell.test", "127.0.0.1", "127.0.0.9", "127.0.0.2")
			expectMasterAt(t, "cell.test:"+serveAt(t, first, isMaster), "127.0.0.2")
		})
	}
}

func TestCrowdStartsOneHandshakeAtATime(t *testing.T) {
	newDNS(t).set("cell.test", "127.0.0.1", "127.0.0.2")
	c := &conn{address: "cell.test:" + serveAt(t, nil, isMaster), handshakeGap: time.Hour}
	ctx, cancel := context.WithTimeout(t.Context(), 4*addressDelay)
	defer cancel()
	if socket, err := c.openSocket(ctx, "", ""); err == nil {
		_ = socket.Close()
		t.Fatal("a second handshake began during the first")
	}
}

// DNS answers only after the server at the former address has been asked twice.
func TestFormerAddressIsTakenOver(t *testing.T) {
	var server atomic.Value
	for name, former := range map[string]answerer{
		"by another cell":        refusesWith(pb.Code_WRONG_CELL),
		"by another CA's server": refusesWith(pb.Code_UNAUTHENTICATED),
		"by a replica of the cell": func() (*pb.FindMasterReply, error) {
			address := server.Load().(string)
			return &pb.FindMasterReply{Address: address, Servers: []string{address}}, nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			dns := newDNS(t)
			dns.set("a.test", "127.0.0.1")
			names.resolve("a.test")
			dns.set("a.test", "127.0.0.2")
			release, questions := dns.hold(t, "a.test"), new(atomic.Int64)
			server.Store("a.test:" + serveAt(t, func() (*pb.FindMasterReply, error) {
				if questions.Add(1) == 2 {
					release()
				}
				return former()
			}, isMaster))
			expectMasterAt(t, server.Load().(string), "127.0.0.2")
		})
	}
}

func TestOtherCellAtCurrentAddressEndsSearch(t *testing.T) {
	newDNS(t).set("a.test", "127.0.0.1")
	s := &session{route: route{servers: []string{"a.test:" + serveAt(t, refusesWith(pb.Code_WRONG_CELL))}}}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if _, err := s.find(ctx, false); !errors.Is(err, ErrWrongCell) {
		t.Fatal(err)
	}
}
