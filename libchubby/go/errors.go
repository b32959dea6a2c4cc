package chubby

import (
	"context"
	"errors"
	"fmt"

	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

// These are the kinds of errors, for [errors.Is]. The text of an error says more, and what to do.
// A call that its context has ended returns an error that is also that context's error.
var (
	ErrClosed         = errors.New("the client is closed")
	ErrConfig         = errors.New("a setting is wrong")
	ErrUnavailable    = errors.New("no master answers")
	ErrCertificate    = errors.New("a certificate is refused")
	ErrWrongCell      = errors.New("the servers belong to another cell")
	ErrPermission     = errors.New("permission denied")
	ErrInvalid        = errors.New("invalid argument")
	ErrInvalidPath    = errors.New("invalid path")
	ErrLimit          = errors.New("a limit is reached")
	ErrUnsupported    = errors.New("the cell is too old for this call")
	ErrNotFound       = errors.New("no such node")
	ErrExists         = errors.New("the node exists")
	ErrNotEmpty       = errors.New("the directory is not empty")
	ErrNotDirectory   = errors.New("the node is a file")
	ErrIsDirectory    = errors.New("the node is a directory")
	ErrWrongKind      = errors.New("not possible on this kind of node")
	ErrGeneration     = errors.New("the file has another generation")
	ErrGuardFailed    = errors.New("a guard of the transaction does not hold")
	ErrOutcomeUnknown = errors.New("the change may or may not have taken effect")
	ErrBusy           = errors.New("the lock is taken")
	ErrDeadlock       = errors.New("the wait would be a deadlock")
	ErrRevoked        = errors.New("an operator has ended the wait")
	ErrLockLost       = errors.New("the lock is lost")
	ErrUnlocked       = errors.New("the lock was released")
	ErrHandOver       = errors.New("the shard goes to another worker")
	ErrStaleToken     = errors.New("the grant of this token is over")
	ErrStillWorking   = errors.New("the work did not stop in time")
	ErrNoLeader       = errors.New("nobody leads")
)

// ErrStorageFull means that the cell's capacity or a directory's quota has no room for a change,
// which had no effect. The client does not retry it. It also matches [ErrLimit].
var ErrStorageFull = fmt.Errorf("storage is full: %w", ErrLimit)

// The client handles these by itself.
var (
	errExpired  = errors.New("the session has ended")
	errStale    = fmt.Errorf("the node was deleted: %w", ErrNotFound)
	errNotYet   = errors.New("the wait goes on")
	errNoAnswer = errors.New("the connection is lost")
	errOther    = errors.New("the cell refuses")
)

var kinds = map[pb.Code]error{
	pb.Code_INVALID_ARGUMENT:    ErrInvalid,
	pb.Code_INVALID_PATH:        ErrInvalidPath,
	pb.Code_WRONG_CELL:          ErrWrongCell,
	pb.Code_TOO_LARGE:           ErrLimit,
	pb.Code_NOT_FOUND:           ErrNotFound,
	pb.Code_EXISTS:              ErrExists,
	pb.Code_NOT_EMPTY:           ErrNotEmpty,
	pb.Code_NOT_DIRECTORY:       ErrNotDirectory,
	pb.Code_IS_DIRECTORY:        ErrIsDirectory,
	pb.Code_WRONG_KIND:          ErrWrongKind,
	pb.Code_GENERATION_MISMATCH: ErrGeneration,
	pb.Code_HANDLE_STALE:        errStale,
	pb.Code_LOCK_HELD:           ErrBusy,
	pb.Code_BUSY:                ErrBusy,
	pb.Code_NOT_HELD:            ErrRevoked,
	pb.Code_CANCELLED:           ErrRevoked,
	pb.Code_SEQUENCER_INVALID:   ErrStaleToken,
	pb.Code_SESSION_EXPIRED:     errExpired,
	pb.Code_NOT_MASTER:          ErrUnavailable,
	pb.Code_UNAVAILABLE:         ErrUnavailable,
	pb.Code_RESOURCE_EXHAUSTED:  ErrLimit,
	pb.Code_STORAGE_FULL:        ErrStorageFull,
	pb.Code_PERMISSION_DENIED:   ErrPermission,
	pb.Code_UNAUTHENTICATED:     ErrCertificate,
	pb.Code_DEADLINE_EXCEEDED:   errNotYet,
	pb.Code_LOCK_LOST:           ErrLockLost,
	pb.Code_GUARD_FAILED:        ErrGuardFailed,
	pb.Code_OUTCOME_UNKNOWN:     ErrOutcomeUnknown,
	pb.Code_UNIMPLEMENTED:       ErrUnsupported,
	pb.Code_DEADLOCK:            ErrDeadlock,
}

// A failure is an error of one kind, with a text that replaces that of the kind.
type failure struct {
	kind error
	text error
	told *pb.Error // nil unless a replica has refused
}

func (f *failure) Error() string   { return f.text.Error() }
func (f *failure) Unwrap() []error { return []error{f.kind, f.text} }

func fail(kind error, format string, args ...any) error {
	return &failure{kind: kind, text: fmt.Errorf(format, args...)}
}

func refusal(told *pb.Error) error {
	kind, text := kinds[told.Code], told.Message
	if kind == nil {
		kind = errOther
	}
	if kind == ErrCertificate {
		text = "the cell refuses this client's certificate: " + text
	}
	return &failure{kind, errors.New(text), told}
}

// toldIn returns the refusal in err, or nil.
func toldIn(err error) *pb.Error {
	if f, ok := errors.AsType[*failure](err); ok {
		return f.told
	}
	return nil
}

func isAny(err error, targets ...error) bool {
	for _, target := range targets {
		if errors.Is(err, target) {
			return true
		}
	}
	return false
}

// ended returns the error of a context that is done, together with its cause.
func ended(ctx context.Context) error {
	err, cause := ctx.Err(), context.Cause(ctx)
	if errors.Is(cause, err) {
		return cause
	}
	return fmt.Errorf("%w: %w", err, cause)
}

// unanswered adds ErrUnavailable to the timeout of a call that a healthy cell answers at once.
func unanswered(err error) error {
	if errors.Is(err, context.DeadlineExceeded) && !isAny(err, ErrUnavailable, ErrLimit) {
		return fail(ErrUnavailable, "the cell did not answer in time: %w", err)
	}
	return err
}

// about names the call and its path in an error that leaves the package.
func about(call, path string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("chubby: %s %.200s: %w", call, path, err)
}
