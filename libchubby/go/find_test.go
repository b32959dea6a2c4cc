package chubby

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

// replica starts a server that counts its questions. It names master, or is silent without one.
func replica(t *testing.T, master string, questions *atomic.Int64) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		if questions.Add(1); master == "" {
			<-stream.Context().Done()
		}
		return stream.SendMsg(&pb.FindMasterReply{Address: master})
	}))
	go server.Serve(listener)
	t.Cleanup(server.Stop)
	return listener.Addr().String()
}

// Each question costs a connection, so a crowd that asks more makes a slow master slower still.
func TestCrowdSparesSlowMaster(t *testing.T) {
	t.Parallel()
	var toMaster, toOthers atomic.Int64
	master := replica(t, "", &toMaster)
	s := &session{returnWithin: 2 * time.Second}
	for range 4 {
		s.route.servers = append(s.route.servers, replica(t, master, &toOthers))
	}
	// The third replica's turn comes after three seconds. A busy machine only asks fewer.
	ctx, cancel := context.WithTimeout(t.Context(), 1400*time.Millisecond)
	defer cancel()
	if _, err := s.find(ctx); err != context.DeadlineExceeded {
		t.Fatal(err)
	}
	if toMaster.Load() > 1 || toOthers.Load() > 2 {
		t.Fatalf("%d questions to the master, and %d to the others", toMaster.Load(), toOthers.Load())
	}
}
