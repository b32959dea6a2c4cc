package chubby

import (
	"context"
	"errors"
)

// Write is like [Client.Write], but the cell applies the write only while this grant of the lock is
// valid. Otherwise the error is [ErrLockLost] or [ErrUnlocked]. If the error also matches
// [ErrOutcomeUnknown], the write may be applied, but only before the cell ends the grant. The file
// must be in the lock's cell.
func (l *Lock) Write(ctx context.Context, path string, data []byte) (int64, error) {
	ctx, end := l.within(ctx)
	defer end(nil)
	return l.guard(ctx, "write", path,
		func(ctx context.Context) (int64, error) { return l.session.client.Write(ctx, path, data) })
}

// WriteIf is [Client.WriteIf], guarded by the lock as in [Lock.Write].
func (l *Lock) WriteIf(ctx context.Context, path string, data []byte,
	generation int64) (int64, error) {
	ctx, end := l.within(ctx)
	defer end(nil)
	return l.guard(ctx, "write", path, func(ctx context.Context) (int64, error) {
		return l.session.client.WriteIf(ctx, path, data, generation)
	})
}

// Delete is [Client.Delete], guarded by the lock as in [Lock.Write].
func (l *Lock) Delete(ctx context.Context, path string) error {
	if !l.isAt(path) { // Deleting the lock's own node ends the lock before the request is sent.
		var end context.CancelCauseFunc
		ctx, end = l.within(ctx)
		defer end(nil)
	}
	_, err := l.guard(ctx, "delete", path,
		func(ctx context.Context) (int64, error) { return 0, l.session.client.Delete(ctx, path) })
	return err
}

// The guard travels in the context, so that it covers every change of a call, including the
// creation of parents. It is sent as a sequencer, because a handle can serve later grants too.
type guardKey struct{}

func guardOf(ctx context.Context) *Lock {
	l, _ := ctx.Value(guardKey{}).(*Lock)
	return l
}

func (l *Lock) guard(ctx context.Context, call, path string,
	change func(context.Context) (int64, error)) (int64, error) {
	s, err := l.session.client.sessionFor(path)
	if !l.Held() {
		err = context.Cause(l.ctx)
	} else if name, _ := cellOf(path); err == nil && s != l.session &&
		name != cellOfSequencer(l.sequencer) {
		err = fail(ErrInvalid, "a lock guards only nodes of its own cell, and this one is %s",
			l.FenceName())
	}
	if err != nil {
		return 0, about(call, path, err)
	}
	generation, err := change(context.WithValue(ctx, guardKey{}, l))
	if errors.Is(err, ErrStaleToken) {
		l.session.mu.Lock()
		defer l.session.mu.Unlock()
		l.lose(errors.New("the cell has refused a change that the lock guards"))
		return 0, about(call, path, context.Cause(l.ctx))
	}
	return generation, err
}
