package chubby

import (
	"bytes"
	"context"

	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

const (
	maxOps        = 64
	maxFile       = 256 << 10
	maxMultiBytes = 768 << 10
)

// An Op is a guard or a change for [Client.Multi].
type Op struct {
	kind     pb.MultiOp_Kind
	path     string
	number   int64
	data     []byte
	nodeKind pb.NodeKind
}

// IfExists is a guard that the node exists.
func IfExists(path string) Op { return Op{kind: pb.MultiOp_GUARD_EXISTS, path: path} }

// IfAbsent is a guard that the node does not exist.
func IfAbsent(path string) Op { return Op{kind: pb.MultiOp_GUARD_ABSENT, path: path} }

// IfGeneration is a guard that the file has this generation.
func IfGeneration(path string, generation int64) Op {
	return Op{kind: pb.MultiOp_GUARD_GENERATION, path: path, number: generation}
}

// IfToken is a guard that the node's lock is held with this fencing token.
func IfToken(path string, token int64) Op {
	return Op{kind: pb.MultiOp_GUARD_TOKEN, path: path, number: token}
}

// OpCreate creates a file. Its directory must exist, or be created by an earlier Op.
func OpCreate(path string, data []byte) Op {
	return Op{kind: pb.MultiOp_CREATE, path: path, data: bytes.Clone(data)}
}

// OpMkdir creates a directory.
func OpMkdir(path string) Op {
	return Op{kind: pb.MultiOp_CREATE, path: path, nodeKind: pb.NodeKind_NODE_DIRECTORY}
}

// OpWrite replaces the contents of an existing file.
func OpWrite(path string, data []byte) Op {
	return Op{kind: pb.MultiOp_WRITE, path: path, data: bytes.Clone(data)}
}

// OpDelete deletes a file or an empty directory. A lock that this client holds on it is lost, as
// with [Client.Delete], even if the transaction fails.
func OpDelete(path string) Op { return Op{kind: pb.MultiOp_DELETE, path: path} }

// An OpError names the [Op] that made a transaction fail.
type OpError struct {
	Index int // from 0
	Err   error
}

func (e *OpError) Error() string { return e.Err.Error() }
func (e *OpError) Unwrap() error { return e.Err }

// Multi applies all changes atomically if all guards hold, and otherwise none. The guards must come
// first, and all paths must be in one cell. The limits are 64 ops, 256 KiB per file and 768 KiB in
// total.
//
// It returns the cell's new revision. That is the generation of the written files if at most one
// node was created. Each further new node advances the revision, so get the generations from
// [Client.Read] after a transaction that creates several.
//
// If the cell refuses an op, the error is an [OpError]; for a guard, it matches [ErrGuardFailed].
// [ErrOutcomeUnknown] has the same meaning as for [Client.Write].
func (c *Client) Multi(ctx context.Context, ops ...Op) (int64, error) {
	if len(ops) == 0 {
		return 0, about("multi", "without ops", fail(ErrInvalid, "pass at least one op"))
	}
	path := ops[0].path
	requests, err := c.requestsOf(ops)
	if err != nil {
		return 0, about("multi", path, err)
	}
	generation, err := perform(ctx, c, path, true,
		func(s *session) (int64, error) { return s.multiDeleting(ctx, requests...) }, nil)
	if told := toldIn(err); told != nil && told.FailedOp != nil && int(*told.FailedOp) < len(ops) {
		path, err = ops[*told.FailedOp].path, &OpError{int(*told.FailedOp), err}
	}
	return generation, about("multi", path, unanswered(err))
}

func (c *Client) requestsOf(ops []Op) (requests []*pb.MultiOp, err error) {
	var first *cell
	size := 0
	for i, op := range ops {
		// The cell would take "local" to mean itself, so it cannot check this.
		s, err := c.sessionFor(op.path)
		if err == nil && first != nil && s.cell != first {
			err = fail(ErrWrongCell, "all paths of a transaction must be in one cell")
		} else if size += len(op.data); i == maxOps || len(op.data) > maxFile || size > maxMultiBytes {
			err = fail(ErrLimit, "a transaction has at most 64 ops, 256 KiB per file and 768 KiB in total")
		}
		if err != nil {
			return nil, &OpError{i, fail(err, "op %d: %v", i, err)}
		}
		first = s.cell
		requests = append(requests, &pb.MultiOp{Kind: op.kind, Path: op.path,
			Number: uint64(op.number), Contents: op.data, NodeKind: op.nodeKind})
	}
	return requests, nil
}
