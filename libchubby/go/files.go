package chubby

import (
	"bytes"
	"context"
	"errors"
	"iter"
	"slices"
	"strings"
	"time"

	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

// A Stat describes a file or a directory.
type Stat struct {
	Name       string // the last component of the path
	IsDir      bool
	IsZnode    bool  // ZooKeeper's clients alone change it; it is a directory that has contents too
	Ephemeral  bool  // the node ends with the sessions that have it open
	Locked     bool  // somebody holds its lock
	Instance   int64 // is larger than that of every earlier node
	Generation int64 // grows with each write
	Size       int
	Modified   time.Time // by the master's clock

	contended bool
}

// A File is the contents of a file, with its Stat at that moment.
type File struct {
	Stat
	Data []byte
}

func statOf(name string, s *pb.Stat) Stat {
	return Stat{
		Name: name, IsDir: s.GetKind() == pb.NodeKind_NODE_DIRECTORY, Ephemeral: s.GetEphemeral(),
		Locked: s.GetLockMode() != pb.LockMode_LOCK_FREE, contended: s.GetWaiterCount() > 0,
		Instance: int64(s.GetInstance()), Generation: int64(s.GetContentsGeneration()),
		Size: int(s.GetSizeBytes()), Modified: time.UnixMilli(s.GetModifiedUnixMs()),
		IsZnode: s.GetZnode(),
	}
}

// Read returns a file, with every write that ended before the call, or [ErrNotFound].
func (c *Client) Read(ctx context.Context, path string) (*File, error) {
	file, err := inspect(ctx, c, path, func(s *session) (*File, error) { return s.read(ctx, path) })
	return file, about("read", path, err)
}

func (s *session) read(ctx context.Context, path string) (*File, error) {
	a, err := s.call(ctx, look, func(h *pb.Header) *pb.ClientEnvelope {
		return &pb.ClientEnvelope{Request: &pb.ClientEnvelope_Read{
			Read: &pb.ReadRequest{Header: h, Path: path}}}
	})
	if err != nil {
		return nil, err
	}
	name := path[strings.LastIndexByte(path, '/')+1:]
	return &File{statOf(name, a.GetRead().GetStat()), a.GetRead().GetContents()}, nil
}

// Write replaces the contents of a file, at most 256 KiB, and returns its new generation. It makes
// the file and its parents if they are missing. A write takes effect once, also in a failover. If
// ctx or the session ends before the answer comes, the error is [ErrOutcomeUnknown]. The client
// never starts or resends a write after ctx has ended, but one that was sent may still arrive.
// To have the cell refuse the write of a former lock holder, use [Lock.Write].
func (c *Client) Write(ctx context.Context, path string, data []byte) (int64, error) {
	return c.write(ctx, path, data, func(s *session, data []byte) (int64, error) {
		for {
			generation, err := s.multi(ctx, &pb.MultiOp{Kind: pb.MultiOp_WRITE, Path: path, Contents: data})
			if errors.Is(err, ErrNotFound) {
				generation, err = s.makeNode(ctx, path, pb.NodeKind_NODE_FILE, data)
			}
			if !errors.Is(err, ErrExists) {
				return generation, err
			}
		}
	})
}

// WriteIf is like [Client.Write], but returns [ErrGeneration] unless the file has this generation.
// With generation 0 it makes the file, or returns [ErrExists].
func (c *Client) WriteIf(ctx context.Context, path string, data []byte, generation int64) (int64, error) {
	return c.write(ctx, path, data, func(s *session, data []byte) (int64, error) {
		if generation == 0 {
			return s.makeNode(ctx, path, pb.NodeKind_NODE_FILE, data)
		}
		return s.multi(ctx, &pb.MultiOp{
			Kind: pb.MultiOp_WRITE, Path: path, Contents: data, Number: uint64(generation)})
	})
}

func (c *Client) write(ctx context.Context, path string, data []byte,
	send func(*session, []byte) (int64, error)) (int64, error) {
	if len(data) > maxFile {
		return 0, about("write", path, fail(ErrLimit,
			"a file has at most 256 KiB, not %d bytes: keep the data elsewhere", len(data)))
	}
	data = bytes.Clone(data) // The request may outlast the call.
	generation, err := perform(ctx, c, path, true,
		func(s *session) (int64, error) { return send(s, data) }, nil)
	return generation, about("write", path, unanswered(err))
}

func (s *session) makeNode(ctx context.Context, path string, kind pb.NodeKind, data []byte) (int64, error) {
	op := &pb.MultiOp{Kind: pb.MultiOp_CREATE, Path: path, NodeKind: kind, Contents: data}
	generation, err := s.multi(ctx, op)
	if errors.Is(err, ErrNotFound) && strings.Count(path, "/") > 3 {
		if err = s.makeParents(ctx, path); err == nil {
			generation, err = s.multi(ctx, op)
		}
	}
	return generation, err
}

func (s *session) makeParents(ctx context.Context, path string) error {
	parent := path[:strings.LastIndexByte(path, '/')]
	if _, err := s.makeNode(ctx, parent, pb.NodeKind_NODE_DIRECTORY, nil); !errors.Is(err, ErrExists) {
		return err
	}
	return nil
}

// List returns the children of a directory in the order of their names. A listing of more than 512
// is no snapshot.
func (c *Client) List(ctx context.Context, path string) ([]Stat, error) {
	list, err := inspect(ctx, c, path, func(s *session) ([]Stat, error) { return s.list(ctx, path) })
	return list, about("list", path, err)
}

func (s *session) list(ctx context.Context, path string) ([]Stat, error) {
	opened, err := s.open(ctx, &pb.OpenRequest{Path: path, Read: true})
	if err != nil {
		return nil, err
	}
	defer s.client.spawn(func() { s.closeHandle(opened.GetHandle()) })
	var list []Stat
	for after, more := "", true; more; {
		a, err := s.call(ctx, look, func(h *pb.Header) *pb.ClientEnvelope {
			return &pb.ClientEnvelope{Request: &pb.ClientEnvelope_ReadDir{
				ReadDir: &pb.ReadDirRequest{Header: h, Handle: opened.GetHandle(), After: after}}}
		})
		if err != nil {
			return nil, err
		}
		for _, entry := range a.GetReadDir().GetEntries() {
			list, after = append(list, statOf(entry.Name, entry.Stat)), entry.Name
		}
		more = a.GetReadDir().GetMore()
	}
	return list, nil
}

// Watch yields the file as it is now, and again after each change, through failovers and new
// sessions. It yields nil while there is no file. It may skip contents that are overwritten
// quickly, but always arrives at the newest. An error, also the end of ctx, is its last item.
func (c *Client) Watch(ctx context.Context, path string) iter.Seq2[*File, error] {
	return follow(ctx, c, path, func(s *session) (*File, error) {
		file, err := s.read(ctx, path)
		if errors.Is(err, ErrNotFound) {
			return nil, nil
		}
		return file, err
	}, func(file *File) []int64 {
		if file == nil {
			return nil
		}
		return []int64{file.Instance, file.Generation, file.Modified.UnixMilli()}
	})
}

// WatchDir is [Client.Watch] for a directory: it yields the listing again when a child was added,
// removed or written. A directory that is missing has no children.
func (c *Client) WatchDir(ctx context.Context, path string) iter.Seq2[[]Stat, error] {
	return follow(ctx, c, path, func(s *session) ([]Stat, error) {
		list, err := s.list(ctx, path)
		if errors.Is(err, ErrNotFound) {
			return nil, nil
		}
		return list, err
	}, func(list []Stat) (version []int64) {
		for _, child := range list {
			version = append(version, child.Instance, child.Generation)
		}
		return version
	})
}

// follow calls read after each change of path, and yields the result if its version is new.
func follow[T any](ctx context.Context, c *Client, path string, read func(*session) (T, error),
	version func(T) []int64) iter.Seq2[T, error] {
	type state struct {
		session  *session
		revision uint64
		value    T
	}
	return func(yield func(T, error) bool) {
		var last state
		var shown []int64
		for {
			now, err := perform(ctx, c, path, false, func(s *session) (now state, err error) {
				after := last.revision
				if s != last.session {
					after = 0 // The cell may be a new one, with other revisions.
				}
				if now.revision, err = s.awaitChange(ctx, path, after); err == nil {
					now.session = s
					now.value, err = read(s)
				}
				return now, err
			}, nil)
			if err != nil {
				yield(now.value, about("watch", path, err))
				return
			}
			if v := version(now.value); last.session == nil || !slices.Equal(v, shown) {
				if shown = v; !yield(now.value, nil) {
					return
				}
			}
			last = now
		}
	}
}

// awaitChange returns the next revision to wait after: when path may have changed, or after half a
// minute. With after 0 it returns at once; read only then, so that no change is missed.
func (s *session) awaitChange(ctx context.Context, path string, after uint64) (uint64, error) {
	feed, err := s.awaitEvents(ctx, path, after)
	return max(feed.GetRevision(), 1), err
}

func (s *session) awaitEvents(ctx context.Context, path string, after uint64) (*pb.WatchReply, error) {
	how, waitMs := look, uint32(1)
	if after != 0 {
		how, waitMs = insistent|calm|held, 30000
		defer s.watches.Add(-1)
		if s.watches.Add(1) > maxWatches {
			return nil, fail(ErrLimit, "a client may have %d watches in a cell: watch a directory, "+
				"or use another client", maxWatches)
		}
	}
	a, err := s.call(ctx, how, func(h *pb.Header) *pb.ClientEnvelope {
		return &pb.ClientEnvelope{Request: &pb.ClientEnvelope_Watch{
			Watch: &pb.WatchRequest{Header: h, Path: path, After: after, WaitMs: waitMs}}}
	})
	return a.GetWatch(), err
}
