package chubby

import (
	"context"
	"errors"
	"slices"
	"time"

	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

const (
	window = 64 // numbers of changes from the lowest unanswered one on

	// A master refuses more than 1024 open calls on a stream, even a KeepAlive.
	maxInFlight = 256
	maxWatches  = 512
	maxOpen     = 1000

	// A limit says nothing about an earlier attempt of a change. If that takes effect, the master
	// gives its answer instead of the refusal, so the change is repeated for this long.
	limitTimeout = 3 * time.Second
)

// A manner says how a call is sent, repeated and given up.
type manner int

const (
	// numbered: a change, which takes effect once however often it is sent.
	numbered manner = 1 << iota
	// finished: once it is sent, only an answer or the end of the session ends it. This is for
	// requests that obtain a handle or a lock, which the client must learn about to give it back.
	finished
	// insistent: it is repeated while a limit of the cell refuses it.
	insistent
	// calm: it is no reason to hurry to the next master.
	calm
	// held: the master keeps it until something happens.
	held

	look   manner = 0
	change        = numbered | finished
)

// An answer is the master's last word on a call.
type answer struct {
	*pb.ServerEnvelope
	link   *link
	unsure bool // an earlier attempt got no answer, and may have taken effect

	late <-chan *pb.ServerEnvelope // gets the answer for which the caller has stopped waiting
}

// header is for the next request. The caller holds mu.
func (s *session) header() *pb.Header {
	return &pb.Header{SessionId: s.id, Epoch: s.epoch, Cell: s.route.name}
}

// call sends the request that build makes until a master has answered it.
func (s *session) call(ctx context.Context, how manner,
	build func(*pb.Header) *pb.ClientEnvelope) (answer, error) {
	return s.resume(ctx, how, build, nil)
}

// A begun change has been sent once. It has its number, and an item in inFlight.
type begun struct {
	link   *link
	number uint64
	answer chan *pb.ServerEnvelope
}

// tryChange makes the first attempt of a change, if that needs no wait, and awaits the answer until
// ctx or the lease ends. If the attempt has not succeeded, the caller must pass first to resume. A
// call that has to be finished thus needs its own goroutine only if something goes wrong.
func (s *session) tryChange(ctx context.Context,
	build func(*pb.Header) *pb.ClientEnvelope) (first *begun, succeeded bool) {
	select {
	case s.inFlight <- struct{}{}:
	default:
		return nil, false
	}
	first = new(begun)
	k, header, err := s.turn(noWait, change, &first.number)
	if err != nil {
		<-s.inFlight
		return nil, false
	}
	s.urgent.Add(1)
	defer s.urgent.Add(-1)
	signal(s.called)
	leaseOver := time.NewTimer(s.leaseLeft())
	defer leaseOver.Stop()
	first.link, first.answer = k, k.enqueue(outgoing{build(header), nil})
	select {
	case reply := <-first.answer:
		if reply.Error == nil {
			s.retire(first.number)
			<-s.inFlight
			return nil, true
		}
		first.answer <- reply
	case <-k.ctx.Done():
	case <-ctx.Done():
	case <-leaseOver.C:
	}
	return first, false
}

// noWait is a context that has ended.
var noWait = func() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}()

// resume is call for a request whose first attempt may have been made by tryChange.
func (s *session) resume(ctx context.Context, how manner,
	build func(*pb.Header) *pb.ClientEnvelope, first *begun) (a answer, err error) {
	var number uint64
	if first != nil {
		ctx, number = s.ctx, first.number
		defer func() { <-s.inFlight }()
	} else if ctx.Err() != nil && ctx != s.ctx {
		return a, ended(ctx)
	}
	if how&calm == 0 {
		s.urgent.Add(1)
		defer s.urgent.Add(-1)
		signal(s.called)
	}
	if how&held == 0 && first == nil {
		select {
		case s.inFlight <- struct{}{}: // All others return when the session ends.
			defer func() { <-s.inFlight }()
		case <-ctx.Done():
			return a, ended(ctx)
		}
	}
	defer func() {
		if number != 0 {
			s.retire(number)
		}
		if how&numbered != 0 && a.unsure && err != nil && a.ServerEnvelope == nil {
			err = fail(ErrOutcomeUnknown, "%w, so %v", err, ErrOutcomeUnknown)
		}
	}()
	var limitedSince time.Time // zero: no limit has refused the last attempt
	for {
		var pending chan *pb.ServerEnvelope
		if first != nil {
			a.link, pending, first = first.link, first.answer, nil
		} else {
			var header *pb.Header
			if a.link, header, err = s.turn(ctx, how, &number); err != nil {
				return a, err
			}
			if ctx != s.ctx && ctx.Err() != nil { // A new link may have reported the loss of its lock.
				return a, ended(ctx)
			}
			var wanted func() bool
			if how&finished != 0 {
				ctx = s.ctx
			} else if caller := ctx; how&numbered != 0 && caller.Done() != nil {
				wanted = func() bool { return s.isLive(caller) }
			}
			pending = a.link.enqueue(outgoing{build(header), wanted})
		}
		reply := a.link.receive(ctx, pending)
		if reply.GetError().GetCode() != pb.Code_RESOURCE_EXHAUSTED {
			limitedSince = time.Time{}
		} else if limitedSince.IsZero() {
			limitedSince = time.Now()
		}
		if reply == nil {
			a.unsure = true
			if ctx.Err() != nil && ctx != s.ctx {
				a.late = pending
				return a, ended(ctx)
			}
			continue
		}
		if reply.Error == nil {
			a.ServerEnvelope = reply
			return a, nil
		}
		err = refusal(reply.Error)
		switch code := reply.Error.Code; {
		case reply.Error.Stamp != nil: // See callAboutClaim.
			a.ServerEnvelope = reply
			return a, err
		case code == pb.Code_SESSION_EXPIRED:
			s.end(err)
			return a, err
		case code == pb.Code_NOT_MASTER || code == pb.Code_EPOCH_CHANGED:
			// A master that steps down also says so of changes that it has proposed.
			a.unsure = true
			a.link.drop(err)
		case code == pb.Code_UNAVAILABLE || code == pb.Code_REQUEST_OUT_OF_WINDOW,
			code == pb.Code_RESOURCE_EXHAUSTED && (how&insistent != 0 ||
				a.unsure && number != 0 && time.Since(limitedSince) < limitTimeout):
			a.unsure = a.unsure || code == pb.Code_UNAVAILABLE
			pause := max(millis(reply.Error.RetryAfterMs), 20*time.Millisecond)
			select {
			case <-time.After(pause):
			case <-a.link.ctx.Done():
			case <-ctx.Done():
				if ctx != s.ctx {
					return a, ended(ctx)
				}
			}
		default:
			a.ServerEnvelope = reply
			return a, err
		}
	}
}

// isLive reports whether ctx is still active. It checks the lease and the deadline against the
// clock, because their timers may not have run yet after a pause of the process.
func (s *session) isLive(ctx context.Context) bool {
	s.mu.Lock()
	if s.held > 0 {
		s.checkLease()
	}
	s.mu.Unlock()
	deadline, limited := ctx.Deadline()
	return ctx.Err() == nil && (!limited || time.Now().Before(deadline))
}

// turn waits until the call can be sent. A change gets its number at its first turn.
func (s *session) turn(ctx context.Context, how manner, number *uint64) (*link, *pb.Header, error) {
	wantsNumber := how&numbered != 0 && *number == 0
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.await(ctx, func() bool {
		return s.isLinked() && !s.awaitsFile &&
			(!wantsNumber || len(s.unanswered) == 0 || s.number+1 < s.unanswered[0]+window)
	})
	if err != nil {
		return nil, nil, err
	}
	if wantsNumber {
		s.number++
		*number, s.unanswered = s.number, append(s.unanswered, s.number)
	}
	header := s.header()
	if *number != 0 {
		header.Number, header.LowestUnanswered = *number, s.unanswered[0]
	}
	return s.link, header, nil
}

func (s *session) retire(number uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	i, _ := slices.BinarySearch(s.unanswered, number)
	if s.unanswered = slices.Delete(s.unanswered, i, i+1); i == 0 {
		s.notify()
	}
}

// receive returns nil if ctx or the link ends before the answer comes.
func (k *link) receive(ctx context.Context, answer <-chan *pb.ServerEnvelope) *pb.ServerEnvelope {
	select {
	case reply := <-answer:
		return reply
	case <-k.ctx.Done():
	case <-ctx.Done():
	}
	select {
	case reply := <-answer: // It came just before the end.
		return reply
	default:
		return nil
	}
}

// ---- the calls that several parts of the package make ----

// open gives the request a new number. The caller closes the handle.
func (s *session) open(ctx context.Context, request *pb.OpenRequest) (*pb.OpenReply, error) {
	how := finished
	if request.Create != pb.OpenRequest_CREATE_NEVER {
		how = change
	}
	request.HandleNumber = s.handles.Add(1)
	a, err := s.call(ctx, how, func(h *pb.Header) *pb.ClientEnvelope {
		// The writer of an older link may still be reading the request of the attempt before.
		return &pb.ClientEnvelope{Request: &pb.ClientEnvelope_Open{Open: &pb.OpenRequest{
			Header: h, Path: request.Path, HandleNumber: request.HandleNumber, Read: request.Read,
			Write: request.Write, Create: request.Create, Kind: request.Kind,
			Ephemeral: request.Ephemeral, Contents: request.Contents}}}
	})
	if err == nil && request.Ephemeral {
		s.mu.Lock()
		s.ephemerals[string(a.GetOpen().GetHandle())] = true
		s.mu.Unlock()
	}
	return a.GetOpen(), err
}

// openOrMake opens the node, and makes it and its parents if they are missing. Opening what is
// there needs no entry in the cell's log, and no right to the parent.
func (s *session) openOrMake(ctx context.Context, request *pb.OpenRequest) (*pb.OpenReply, error) {
	kind := request.Kind
	request.Kind = pb.NodeKind_NODE_UNSPECIFIED
	opened, err := s.open(ctx, request)
	if errors.Is(err, ErrNotFound) {
		request.Create, request.Kind = pb.OpenRequest_CREATE_MAY, kind
		if opened, err = s.open(ctx, request); errors.Is(err, ErrNotFound) {
			if err = s.makeParents(ctx, request.Path); err == nil {
				opened, err = s.open(ctx, request)
			}
		}
	}
	if err == nil && kind == pb.NodeKind_NODE_DIRECTORY && opened.GetStat().GetKind() != kind {
		s.closeHandle(opened.GetHandle())
		return nil, fail(ErrNotDirectory, "%s is a file, and a directory is needed", request.Path)
	}
	return opened, err
}

// closeHandle is the only way back from a wait, a grant or an ephemeral file. It returns when that
// is given up, at the latest with the session.
func (s *session) closeHandle(handle []byte) { s.closeWithReport(handle, nil) }

func (s *session) closeWithReport(handle []byte, report *pb.HoldReport) {
	if handle != nil {
		_, _ = s.call(s.ctx, insistent, func(h *pb.Header) *pb.ClientEnvelope {
			return &pb.ClientEnvelope{Request: &pb.ClientEnvelope_Close{
				Close: &pb.CloseRequest{Header: h, Handle: handle, Report: report}}}
		})
		s.mu.Lock()
		delete(s.ephemerals, string(handle))
		s.mu.Unlock()
	}
}

// multi returns the revision of the change, which is the generation of each file that it writes.
func (s *session) multi(ctx context.Context, ops ...*pb.MultiOp) (int64, error) {
	a, err := s.mutate(ctx, func(h *pb.Header) *pb.ClientEnvelope {
		return &pb.ClientEnvelope{Request: &pb.ClientEnvelope_Multi{
			Multi: &pb.MultiRequest{Header: h, Ops: ops}}}
	})
	return int64(a.GetMulti().GetRevision()), err
}

// mutate sends a change that cannot be undone, and so never starts or resends it after ctx has
// ended. Its number is retired then, and the cell refuses a delayed copy once a later change has
// reported that.
func (s *session) mutate(ctx context.Context,
	build func(*pb.Header) *pb.ClientEnvelope) (answer, error) {
	a, err := s.call(ctx, numbered, func(h *pb.Header) *pb.ClientEnvelope {
		if guard := guardOf(ctx); guard != nil {
			h.GuardSequencer = []byte(guard.sequencer)
		}
		return build(h)
	})
	if a.unsure && a.GetError().GetCode() == pb.Code_RESOURCE_EXHAUSTED {
		err = fail(ErrOutcomeUnknown, "%w; an earlier attempt got no answer, so %v", err,
			ErrOutcomeUnknown)
	}
	return a, err
}
