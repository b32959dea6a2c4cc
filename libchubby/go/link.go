package chubby

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

// A link is a Sessions stream to a master, with one lane. Whatever goes wrong with it, it is
// dropped, and the session sends its unanswered calls again on the next one.
type link struct {
	conn    *conn
	ctx     context.Context
	drop    context.CancelCauseFunc
	answers atomic.Uint64 // counts them, to tell a busy master from a silent one
	woken   atomic.Int64  // the number of answers in the last message
	queued  chan struct{} // wakes the writer
	slot    uint64        // of the latest bookmark; only the reader uses it

	stopUpkeep context.CancelFunc // of the standby connections; only the session's run uses it

	writing sync.Mutex // keeps the messages in the order of their requests

	mu      sync.Mutex
	idle    grpc.ClientStream // is set while the last request has had its answer, in a message of its own
	lastID  uint64
	queue   []outgoing
	pending map[uint64]chan *pb.ServerEnvelope
	claims  map[uint64]bool // pending Claim requests, for which the master has a separate limit
}

// An outgoing request waits in the queue of a link.
type outgoing struct {
	*pb.ClientEnvelope
	wanted func() bool // If it is set and returns false, the request is discarded.
}

// newLink opens a stream on the connection. Pushes go to the session, in their order among the
// answers.
func newLink(s *session, c *conn) *link {
	k := &link{conn: c, queued: make(chan struct{}, 1), claims: map[uint64]bool{}}
	k.pending = map[uint64]chan *pb.ServerEnvelope{}
	k.ctx, k.drop = context.WithCancelCause(s.ctx)
	s.client.tasks.Go(func() {
		stream, err := c.channel.NewStream(k.ctx,
			&grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, "/chubby.v1.Chubby/Sessions")
		if err != nil {
			k.drop(c.explain(err))
			return
		}
		s.client.tasks.Go(func() { k.write(stream) })
		k.drop(k.read(stream, s))
	})
	return k
}

// send never blocks, also if the master reads nothing.
func (k *link) send(request *pb.ClientEnvelope) <-chan *pb.ServerEnvelope {
	return k.enqueue(outgoing{request, nil})
}

// enqueue does not wake the writer if the link is idle, but sends the request itself. The master has
// received all earlier requests then, so gRPC's buffer is empty and takes one without blocking.
func (k *link) enqueue(request outgoing) chan *pb.ServerEnvelope {
	answer := make(chan *pb.ServerEnvelope, 1)
	k.mu.Lock()
	k.lastID++
	request.CallId, k.pending[k.lastID] = k.lastID, answer
	stream := k.idle
	isDirect := stream != nil && k.writing.TryLock()
	if k.idle = nil; !isDirect {
		k.queue = append(k.queue, request)
	}
	if request.GetClaim() != nil {
		k.claims[k.lastID] = true
	}
	open := len(k.pending) - len(k.claims)
	k.mu.Unlock()
	if open > maxOpen {
		// Calls that were given up stay open at the master. Only a new stream ends them early.
		k.drop(fail(errNoAnswer, "too many calls were given up"))
	}
	if isDirect {
		k.transmit(stream, []outgoing{request})
		k.writing.Unlock()
	} else {
		signal(k.queued)
	}
	return answer
}

// write sends all that is queued in one message, which costs the master much less than many.
func (k *link) write(stream grpc.ClientStream) {
	for ok := true; ok; {
		select {
		case <-k.queued:
		case <-k.ctx.Done():
			return
		}
		k.gather()
		k.writing.Lock()
		k.mu.Lock()
		batch := k.queue
		k.queue = nil
		k.mu.Unlock()
		ok = k.transmit(stream, batch)
		k.writing.Unlock()
	}
}

// transmit returns false if the link has ended. The caller holds writing.
func (k *link) transmit(stream grpc.ClientStream, batch []outgoing) bool {
	const enough = 512 << 10 // With one more request, it is still below the limit of a message.
	for len(batch) > 0 {
		message := new(pb.Lanes)
		for size := 0; len(batch) > 0 && size < enough; batch = batch[1:] {
			if wanted := batch[0].wanted; wanted != nil && !wanted() {
				k.mu.Lock()
				delete(k.pending, batch[0].CallId)
				k.mu.Unlock()
				continue
			}
			envelope, err := proto.Marshal(batch[0].ClientEnvelope)
			if err != nil {
				k.drop(err)
				return false
			}
			size += len(envelope)
			message.Lanes = append(message.Lanes, &pb.Lane{Lane: 1, Envelope: envelope})
		}
		if len(message.Lanes) > 0 && stream.SendMsg(message) != nil {
			return false // The reader gets the reason.
		}
	}
	return true
}

// gather lets the callers that one message has woken get into one message again, and so into one
// write of the log. Only after many answers is that worth waiting for.
func (k *link) gather() {
	const many = 8
	defer runtime.Gosched()
	woken := int(k.woken.Swap(0))
	if woken < many {
		return
	}
	for over := time.After(time.Millisecond); ; {
		k.mu.Lock()
		queued := len(k.queue)
		k.mu.Unlock()
		if queued >= woken {
			return
		}
		select {
		case <-k.queued:
		case <-over:
			return
		}
	}
}

func (k *link) read(stream grpc.ClientStream, s *session) error {
	for {
		message := new(pb.Lanes)
		if err := stream.RecvMsg(message); err != nil {
			return k.conn.explain(err)
		}
		k.woken.Store(int64(len(message.Lanes)))
		for _, part := range message.Lanes {
			envelope := new(pb.ServerEnvelope)
			if err := proto.Unmarshal(part.Envelope, envelope); err != nil {
				return err
			}
			if len(message.Lanes) == 1 { // After several answers, several requests will follow.
				k.mu.Lock()
				if envelope.CallId == k.lastID && k.lastID != 0 {
					k.idle = stream
				}
				k.mu.Unlock()
			}
			if k.deliver(envelope, s); part.End {
				return fail(errNoAnswer, "the master has ended the stream")
			}
		}
	}
}

func (k *link) deliver(envelope *pb.ServerEnvelope, s *session) {
	if envelope.BookmarkSlot > k.slot {
		k.slot = envelope.BookmarkSlot
		s.noteBookmark(bookmark{k.slot, envelope.BookmarkMark})
	}
	if envelope.CallId == 0 {
		s.pushed(k, envelope)
		return
	}
	k.answers.Add(1)
	s.noteLosses(envelope.GetKeepAlive().GetEvents())
	k.mu.Lock()
	answer := k.pending[envelope.CallId]
	delete(k.pending, envelope.CallId)
	delete(k.claims, envelope.CallId)
	k.mu.Unlock()
	if answer != nil {
		answer <- envelope
	}
}

// signal leaves a notice in a channel with room for one.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
