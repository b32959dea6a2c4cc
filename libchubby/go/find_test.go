package chubby

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	"chubby.invalid/chubby.git/libchubby/go/internal/clock"
	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

// A replica counts its connections and its questions.
type replica struct {
	net.Listener
	address                string
	connections, questions atomic.Int64
}

func (r *replica) Accept() (net.Conn, error) {
	socket, err := r.Listener.Accept()
	r.connections.Add(1)
	return socket, err
}

// newReplica starts a server that names master, or is silent without one.
func newReplica(t *testing.T, master string) *replica {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	r := &replica{Listener: listener, address: listener.Addr().String()}
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		if r.questions.Add(1); master == "" {
			<-stream.Context().Done()
		}
		return stream.SendMsg(&pb.FindMasterReply{Address: master})
	}))
	go server.Serve(r)
	t.Cleanup(server.Stop)
	return r
}

// crowded returns a session of a crowd, in a cell whose master is too busy to answer.
func crowded(t *testing.T, others int) (s *session, master *replica, rest []*replica) {
	t.Parallel()
	master = newReplica(t, "")
	s = &session{returnWithin: 2 * time.Second, leaseEnd: clock.Now() + time.Hour, master: master.address}
	s.route.servers = []string{master.address}
	t.Cleanup(func() { s.standby.clear() })
	for range others {
		rest = append(rest, newReplica(t, master.address))
		s.route.servers = append(s.route.servers, rest[len(rest)-1].address)
	}
	return s, master, rest
}

func TestCalmCrowdAsksOneReplica(t *testing.T) {
	s, master, rest := crowded(t, 4)
	// The second replica's turn comes after eight seconds. A busy machine only asks fewer.
	ctx, cancel := context.WithTimeout(t.Context(), 1400*time.Millisecond)
	defer cancel()
	if _, err := s.find(ctx, false); err != context.DeadlineExceeded {
		t.Fatal(err)
	}
	questions := master.questions.Load()
	for _, r := range rest {
		questions += r.questions.Load()
	}
	if questions > 2 {
		t.Fatalf("%d questions, instead of one to a replica and one to the master", questions)
	}
}

// A crowd that makes more connections when answers are late makes them later still.
func TestCrowdSparesSlowMaster(t *testing.T) {
	for name, besideLink := range map[string]bool{"without a link": false, "beside its link": true} {
		t.Run(name, func(t *testing.T) {
			s, master, rest := crowded(t, 2)
			s.urgent.Add(1)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			go func() { // These questions take longer than the patience of a client without a crowd.
				defer cancel()
				for rest[0].questions.Load()+rest[1].questions.Load() < 20 && sleep(ctx, time.Millisecond) {
				}
			}()
			if _, err := s.find(ctx, besideLink); err != context.Canceled {
				t.Fatal(err)
			}
			m, a, b := master.connections.Load(), rest[0].connections.Load(), rest[1].connections.Load()
			if m > 1 || m > 0 && besideLink || a > 1 || b > 1 {
				t.Fatalf("%d connections to the master, %d and %d to the others", m, a, b)
			}
		})
	}
}
