package chubby

import (
	"context"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

// A scriptedStream counts the messages that it is given, and answers the calls that it is told to.
type scriptedStream struct {
	grpc.ClientStream
	sent    int
	answers chan []uint64
}

func (s *scriptedStream) SendMsg(any) error { s.sent++; return nil }

func (s *scriptedStream) RecvMsg(message any) error {
	calls, isOpen := <-s.answers
	if !isOpen {
		return context.Canceled
	}
	lanes := message.(*pb.Lanes)
	for _, call := range calls {
		envelope, _ := proto.Marshal(&pb.ServerEnvelope{CallId: call})
		lanes.Lanes = append(lanes.Lanes, &pb.Lane{Lane: 1, Envelope: envelope})
	}
	return nil
}

// gRPC may block a sender while earlier requests are on their way, and a caller must never block.
func TestCallerSendsOnlyOnIdleLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stream := &scriptedStream{answers: make(chan []uint64)}
		defer close(stream.answers)
		k := &link{conn: new(conn), pending: map[uint64]chan *pb.ServerEnvelope{}}
		go k.read(stream, new(session))
		for i, step := range []struct {
			answered []uint64
			sent     int
		}{{nil, 0}, {[]uint64{1}, 1}, {nil, 1}, {[]uint64{2}, 1}, {[]uint64{3, 4}, 1}, {[]uint64{5}, 2}} {
			stream.answers <- step.answered
			synctest.Wait()
			if k.send(new(pb.ClientEnvelope)); stream.sent != step.sent {
				t.Fatalf("callers have sent %d of %d requests themselves", stream.sent, i+1)
			}
		}
	})
}
