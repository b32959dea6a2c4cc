package chubby

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/peer"

	"chubby.invalid/chubby.git/libchubby/go/internal/clock"
	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

// A standbyReplica names a master, which is itself unless it was given another.
type standbyReplica struct {
	replica
	server *grpc.Server
	latest atomic.Value // the client's address on the latest connection that it has answered
	dead   atomic.Value // the client's address on a connection that gets no answers
	isSlow atomic.Bool  // it answers on the latest connection only, when a third question has come
}

// newStandbyReplica listens, but greets no connection before serve is called.
func newStandbyReplica(t *testing.T, master *standbyReplica) *standbyReplica {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	r := new(standbyReplica)
	if r.Listener, r.address = listener, listener.Addr().String(); master == nil {
		master = r
	}
	r.server = grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		r.questions.Add(1)
		from, _ := peer.FromContext(stream.Context())
		for r.isSlow.Load() && r.questions.Load() < 3 && sleep(stream.Context(), time.Millisecond) {
		}
		if at := from.Addr.String(); at == r.dead.Load() || r.isSlow.Load() && at != r.latest.Load() {
			<-stream.Context().Done()
			return stream.Context().Err()
		}
		r.latest.Store(from.Addr.String())
		return stream.SendMsg(&pb.FindMasterReply{Address: master.address, Self: master == r})
	}))
	t.Cleanup(func() { r.server.Stop(); listener.Close() })
	return r
}

func (r *standbyReplica) serve() *standbyReplica {
	go r.server.Serve(&r.replica)
	return r
}

// inCrowd returns a session of a crowd that has lost its master.
func inCrowd(t *testing.T, replicas ...*standbyReplica) *session {
	s := &session{id: 1, returnWithin: time.Second}
	for _, r := range replicas {
		s.route.servers = append(s.route.servers, r.address)
	}
	t.Cleanup(func() { s.standby.clear() })
	return s
}

func connectStandby(t *testing.T, s *session, r *standbyReplica) *conn {
	c, err := s.standby.get(t.Context(), r.address, "")
	if err == nil {
		_, err = c.findMaster(t.Context(), new(pb.FindMasterRequest), time.Minute)
	}
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func findWithin(t *testing.T, s *session, lease time.Duration) *conn {
	s.leaseEnd = clock.Now() + lease
	ctx, cancel := context.WithTimeout(t.Context(), lease)
	defer cancel()
	found, err := s.find(ctx, false)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(found.close)
	return found
}

func TestSearchUsesStandby(t *testing.T) {
	t.Parallel()
	master := newStandbyReplica(t, nil).serve()
	replicas := []*standbyReplica{master}
	for range 8 {
		replicas = append(replicas, newStandbyReplica(t, master).serve())
	}
	s := inCrowd(t, replicas...)
	connectStandby(t, s, replicas[1])
	if connectStandby(t, s, master) != findWithin(t, s, time.Minute) {
		t.Error("the link does not use the standby connection")
	}
	for _, r := range replicas[2:] {
		if r.connections.Load() > 0 {
			t.Error("a replica without a standby connection was asked first")
		}
	}
}

func TestDeadStandbySparesLease(t *testing.T) {
	t.Parallel()
	master := newStandbyReplica(t, nil).serve()
	follower := newStandbyReplica(t, master).serve()
	s := inCrowd(t, follower)
	for _, r := range []*standbyReplica{master, follower} {
		connectStandby(t, s, r)
		r.dead.Store(r.latest.Load())
	}
	findWithin(t, s, 8*time.Second) // A holder has this much left when it suspects its master.
}

// Replacing the connections to a slow replica would make it slower still.
func TestSlowStandbyIsKept(t *testing.T) {
	t.Parallel()
	master := newStandbyReplica(t, nil).serve()
	s := inCrowd(t, master)
	c := connectStandby(t, s, master)
	master.isSlow.Store(true)
	if findWithin(t, s, 6*time.Second) != c || master.connections.Load() != 2 {
		t.Fatalf("the connection was replaced, or there were %d", master.connections.Load())
	}
}

func TestCrowdKeepsHandshake(t *testing.T) {
	t.Parallel()
	master := newStandbyReplica(t, nil)
	s := inCrowd(t, master)
	s.leaseEnd = clock.Now() + 200*time.Millisecond
	first, _ := s.standby.get(t.Context(), master.address, "")
	for first.channel.Connect(); !first.isInHandshake(); {
		if !sleep(t.Context(), time.Millisecond) || first.hasEnded() {
			t.Fatal("the handshake has not begun")
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Second) // The question becomes overdue.
	defer cancel()
	if _, err := s.find(ctx, false); err != context.DeadlineExceeded {
		t.Fatal(err)
	}
	master.serve()
	if findWithin(t, s, time.Minute) != first || master.connections.Load() != 1 {
		t.Fatalf("%d connections", master.connections.Load())
	}
}

// awaitEnd allows for gRPC, which may complete a call before it publishes the channel's new state.
func awaitEnd(ctx context.Context, t *testing.T, c *conn) {
	for state := c.channel.GetState(); !c.hasEnded(); state = c.channel.GetState() {
		if !c.channel.WaitForStateChange(ctx, state) {
			t.Fatal("the connection has not ended")
		}
	}
}

// All clients would reconnect to a restarted replica at the same time.
func TestConnDoesNotReconnect(t *testing.T) {
	t.Parallel()
	old := newStandbyReplica(t, nil).serve()
	s := inCrowd(t, old)
	c := connectStandby(t, s, old)
	old.server.Stop()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	awaitEnd(ctx, t, c)
	restarted, err := net.Listen("tcp", old.address)
	if err != nil {
		t.Fatal(err)
	}
	defer restarted.Close()
	_, err = c.findMaster(ctx, new(pb.FindMasterRequest), 5*time.Second)
	if err == nil || !strings.Contains(err.Error(), errConnEnded.Error()) {
		t.Fatalf("gRPC has reconnected: %v", err)
	}
	awaitEnd(ctx, t, c)
	if next, _ := s.standby.get(ctx, old.address, ""); next == c {
		t.Fatal("the pool has kept the connection")
	}
}

// The master is silent because it is busy, and further questions would take its processor time.
func TestLateCrowdDoesNotAskMoreOften(t *testing.T) {
	t.Parallel()
	const lease = 4 * time.Second
	master := newStandbyReplica(t, nil)
	follower := newStandbyReplica(t, master).serve()
	s := inCrowd(t, follower, master)
	connectStandby(t, s, follower)
	follower.questions.Store(0)
	s.leaseEnd = clock.Now() + lease
	ctx, cancel := context.WithTimeout(t.Context(), lease)
	defer cancel()
	if _, err := s.find(ctx, false); err != context.DeadlineExceeded {
		t.Fatal(err)
	}
	if asked := follower.questions.Load(); asked > 9 { // No pause is below an eighth of the lease.
		t.Fatalf("the follower was asked %d times", asked)
	}
}
