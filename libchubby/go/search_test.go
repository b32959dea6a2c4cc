package chubby

import (
	"context"
	"net"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/peer"

	"chubby.invalid/chubby.git/libchubby/go/internal/clock"
	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

// Only the fourth connection to the balancer leads to the master, whose own address is unreachable.
func TestBalancerIsDialledAgain(t *testing.T) {
	t.Parallel()
	for _, returnWithin := range []time.Duration{0, time.Second} {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		balancer, master := &replica{Listener: listener}, "unix:"+t.TempDir()+"/absent"
		var leadsToMaster sync.Map
		server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
			from, _ := peer.FromContext(stream.Context())
			self, _ := leadsToMaster.LoadOrStore(from.Addr.String(), balancer.connections.Load() >= 4)
			return stream.SendMsg(
				&pb.FindMasterReply{Address: master, Servers: []string{master}, Self: self.(bool)})
		}))
		go server.Serve(balancer)
		t.Cleanup(server.Stop)
		s := inCrowd(t)
		s.returnWithin, s.master, s.members = returnWithin, listener.Addr().String(), []string{master}
		s.route.servers = []string{s.master}
		findWithin(t, s, time.Minute)
	}
}

// All pending connects succeed together when an outage ends.
func TestCrowdStartsOneHandshake(t *testing.T) {
	t.Parallel()
	h := &search{session: inCrowd(t), named: newStandbyReplica(t, nil).serve().address}
	open := func(server string) *conn {
		c := h.open(h.target(server), false)
		t.Cleanup(c.close)
		return c
	}
	follower := func() *conn { return open(newStandbyReplica(t, nil).serve().address) }
	for i, c := range []*conn{follower(), follower(), open(h.named)} {
		_, err := c.findMaster(t.Context(), new(pb.FindMasterRequest), time.Minute)
		if want := []error{nil, errYielded, nil}[i]; err != want {
			t.Errorf("connection %d: %v instead of %v", i, err, want)
		}
	}
}

// Repeated questions would all arrive together when the network returns.
func TestSilentConnectionKeepsItsQuestion(t *testing.T) {
	t.Parallel()
	silent, s := newReplica(t, ""), inCrowd(t)
	s.returnWithin, s.route.servers, s.leaseEnd = 0, []string{silent.address}, clock.Now()+time.Hour
	first, _ := s.standby.get(t.Context(), silent.address, "")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	for first.channel.Connect(); !first.isReady() && sleep(ctx, time.Millisecond); {
	}
	go func() {
		defer cancel()
		for silent.questions.Load() < 2 && sleep(ctx, time.Millisecond) {
		}
	}()
	if _, err := s.find(ctx, false); err != context.Canceled {
		t.Fatal(err)
	}
	if !first.isReady() || silent.connections.Load() < 2 {
		t.Fatal("the silent connection was closed, or was not raced")
	}
}
