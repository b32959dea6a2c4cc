package chubby

import (
	"context"
	"errors"
	"net"
	"testing"
	"time"

	"chubby.invalid/chubby.git/libchubby/go/internal/clock"
	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

// The master says only once that pushes were lost, and that answer may cross the probe.
func TestReplacedKeepAliveCounts(t *testing.T) {
	t.Parallel()
	s := &session{id: 1, ctx: t.Context(), cell: new(cell), client: &Client{settings: new(settings)}}
	s.client.settings.Lease = 400 * time.Millisecond
	s.route.servers = []string{newReplica(t, "").address}
	k := &link{queued: make(chan struct{}, 1), pending: map[uint64]chan *pb.ServerEnvelope{}}
	k.ctx, k.drop = context.WithCancelCause(t.Context())
	answer := func(call uint64, failedOver bool) {
		k.deliver(&pb.ServerEnvelope{CallId: call, Reply: &pb.ServerEnvelope_KeepAlive{
			KeepAlive: &pb.KeepAliveReply{FailedOver: failedOver}}}, s)
	}
	go func() {
		for k.ctx.Err() == nil {
			select {
			case <-k.queued:
			case <-k.ctx.Done():
			}
			k.mu.Lock()
			sent := k.lastID
			k.mu.Unlock()
			switch {
			case sent == 1:
				answer(1, true)
			case sent == 3:
				answer(2, true)
				answer(3, false)
			case sent > 3:
				k.drop(errors.New("the client has kept its link"))
			}
		}
	}()
	if _, err := s.serve(k, 0); !errors.Is(err, errNoAnswer) {
		t.Fatal(err)
	}
}

func TestBackoffSparesLease(t *testing.T) {
	s := &session{client: &Client{settings: new(settings)}}
	s.client.settings.Lease = 12 * time.Second
	if got := s.patience(3); got != 8*time.Second {
		t.Errorf("the backoff without a lease is %v", got)
	}
	s.leaseEnd = clock.Now() + 8*time.Second
	if got := s.patience(3); got < time.Second || got > 2*time.Second {
		t.Errorf("the backoff takes %v of the last 8 s of the lease", got)
	}
}

// The limit is 5/24 of the default lease or a longer one, and a quarter of a short one.
func TestRenewalRule(t *testing.T) {
	const ms = time.Millisecond
	for lease, want := range map[time.Duration]time.Duration{
		1000 * ms: 250 * ms, 6000 * ms: 1500 * ms, 12000 * ms: 2500 * ms, 60000 * ms: 12500 * ms} {
		if got := overdueAfter(lease); got != want {
			t.Errorf("a KeepAlive for a lease of %v is overdue after %v, not %v", lease, got, want)
		}
	}
}

func TestSilentDNSSparesLease(t *testing.T) {
	const lease = 16 * time.Second
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	defer func(usual *net.Resolver) { net.DefaultResolver = usual }(net.DefaultResolver)
	net.DefaultResolver = &net.Resolver{PreferGo: true,
		Dial: func(lookup context.Context, _, _ string) (net.Conn, error) {
			if end, ok := lookup.Deadline(); !ok || time.Until(end) > lease/8 {
				t.Errorf("DNS may take %v of a lease of %v", time.Until(end), lease)
			}
			cancel()
			return nil, errors.New("no answer")
		}}
	// No server is given: a dial could outlive the test, and read the resolver while it is restored.
	s := &session{route: route{service: "_chubby._tcp.cell.invalid"},
		given: []string{}, leaseEnd: clock.Now() + lease}
	if _, err := s.find(ctx, false); err != context.Canceled {
		t.Fatal(err)
	}
}
