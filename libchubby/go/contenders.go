package chubby

import (
	"context"
	"time"

	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

// A Contender holds a lock or waits for it.
type Contender struct {
	Owner     string // the text of the option [Owner]
	Token     int64  // 0: it waits
	Shared    bool
	Since     time.Time // by the master's clock
	Principal string
	Host      string
	PID       int
	Command   string
}

// Contenders returns the holders of a lock, followed by its waiters in their order. A missing node
// has none. For the directory of a semaphore, it returns the waiters. A long list is read in pages,
// between which a waiter can be missed if it gets the lock.
func (c *Client) Contenders(ctx context.Context, path string) ([]Contender, error) {
	list, err := inspect(ctx, c, path,
		func(s *session) ([]Contender, error) { return s.contenders(ctx, path) })
	return list, about("contenders of", path, err)
}

func (s *session) contenders(ctx context.Context, path string) (list []Contender, err error) {
	for next := []byte(nil); ; {
		a, err := s.call(ctx, look, func(h *pb.Header) *pb.ClientEnvelope {
			return &pb.ClientEnvelope{Request: &pb.ClientEnvelope_Contenders{
				Contenders: &pb.ContendersRequest{Header: h, Path: path, After: next}}}
		})
		if a.GetError().GetCode() == pb.Code_HANDLE_INVALID {
			return nil, fail(ErrUnsupported, "listing contenders needs a cell of release 0.5 or later")
		} else if err != nil {
			return nil, err
		}
		for _, c := range a.GetContenders().GetContenders() {
			list = append(list, Contender{Owner: c.Owner, Token: int64(c.FencingToken),
				Shared: c.Mode == pb.LockMode_LOCK_SHARED, Since: time.UnixMilli(int64(c.SinceUnixMs)),
				Principal: c.Principal, Host: c.Host, PID: int(c.Pid), Command: c.Command})
		}
		if next = a.GetContenders().GetNext(); len(next) == 0 {
			return list, nil
		}
	}
}
