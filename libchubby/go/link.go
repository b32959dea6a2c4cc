package chubby

import (
	"context"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc"

	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

// A link is a Session stream to a master. Whatever goes wrong with it, it is dropped, and the
// session sends its unanswered calls again on the next one.
type link struct {
	conn    *conn
	ctx     context.Context
	drop    context.CancelCauseFunc
	answers atomic.Uint64 // counts them, to tell a busy master from a silent one
	queued  chan struct{} // wakes the writer

	mu      sync.Mutex
	lastID  uint64
	queue   []*pb.ClientEnvelope
	pending map[uint64]chan *pb.ServerEnvelope
}

// newLink takes the connection over. Pushes go to the session, in their order among the answers.
func newLink(s *session, c *conn) *link {
	k := &link{conn: c, queued: make(chan struct{}, 1)}
	k.pending = map[uint64]chan *pb.ServerEnvelope{}
	k.ctx, k.drop = context.WithCancelCause(s.ctx)
	s.client.tasks.Go(func() {
		defer c.close()
		stream, err := c.channel.NewStream(k.ctx,
			&grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, "/chubby.v1.Chubby/Session")
		if err == nil {
			s.client.tasks.Go(func() { k.write(stream) })
			err = k.read(stream, s)
		}
		k.drop(c.explain(err))
	})
	return k
}

// send never blocks, also if the master reads nothing.
func (k *link) send(request *pb.ClientEnvelope) <-chan *pb.ServerEnvelope {
	answer := make(chan *pb.ServerEnvelope, 1)
	k.mu.Lock()
	k.lastID++
	request.CallId, k.pending[k.lastID] = k.lastID, answer
	k.queue = append(k.queue, request)
	k.mu.Unlock()
	signal(k.queued)
	return answer
}

// forget is for a call whose answer nobody awaits any more.
func (k *link) forget(id uint64) chan *pb.ServerEnvelope {
	k.mu.Lock()
	defer k.mu.Unlock()
	answer := k.pending[id]
	delete(k.pending, id)
	return answer
}

func (k *link) write(stream grpc.ClientStream) {
	for {
		select {
		case <-k.queued:
		case <-k.ctx.Done():
			return
		}
		k.mu.Lock()
		batch := k.queue
		k.queue = nil
		k.mu.Unlock()
		for _, request := range batch {
			if stream.SendMsg(request) != nil {
				return // The reader gets the reason.
			}
		}
	}
}

func (k *link) read(stream grpc.ClientStream, s *session) error {
	for {
		message := new(pb.ServerEnvelope)
		if err := stream.RecvMsg(message); err != nil {
			return err
		}
		if message.CallId == 0 {
			s.pushed(k, message)
			continue
		}
		k.answers.Add(1)
		s.noteLosses(message.GetKeepAlive().GetEvents())
		if answer := k.forget(message.CallId); answer != nil {
			answer <- message
		}
	}
}

// signal leaves a notice in a channel with room for one.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
