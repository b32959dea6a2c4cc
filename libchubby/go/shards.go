package chubby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode"
	"unicode/utf8"

	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

// WorkerName gives a worker of shards its name in the group: that of a file, with at most 100
// bytes. A worker that comes back under its name gets the same shards. While the name is taken, it
// waits. The default is HOST-PID-RANDOM.
func WorkerName(name string) Option { return func(o *options) { o.name = name } }

// A worker follows the rules in the section Shards of docs/recipes/node-layouts.md.
type worker struct {
	client     *Client
	path       string
	options    options
	assignment assignment
	work       func(context.Context, int, *Lock) error
	log        *slog.Logger
	crash      func(report error) // stops the worker after a panic of its work
	backoff    time.Duration      // how long it last stepped aside
}

// errRejoin marks what ends a membership, but not the worker.
var errRejoin = errors.New("the worker must join again")

var errGroupIsFull = fail(ErrLimit, "the group has %d workers, which is the limit: stop one of "+
	"them, or make a second group", maxWorkers)

func isPassing(err error) bool {
	return errors.Is(err, ErrLimit) && !isAny(err, errGroupIsFull, ErrStorageFull)
}

// Shards makes this client a worker in the group at path, which divides 1 to 1024 shards evenly
// among its workers, in whatever languages they are written. It calls work in a goroutine for each
// shard whose lock it holds. Each shard has its own tokens.
//
// The context of work ends when the work must stop. [context.Cause] is [ErrHandOver] if the lock
// is kept until work returns, and [ErrLockLost] if it is gone. Work that returns unasked is logged,
// and begun again after a pause of 1 to 32 seconds. It must not call Unlock. If work keeps
// returning errors on most shards, the worker steps aside: it leaves them to healthy workers, and
// joins again after 30 seconds to 8 minutes. After a member has crashed, a new worker waits for up
// to its lease plus its lock-delay before it joins.
//
// Shards leaves the group and returns nil when ctx ends. It returns an error if the group refuses
// the worker, for example with another number of shards or with [ErrStorageFull]. In both cases all
// work has returned, and Shards has waited for the release of its locks as [Client.Lead] does. If
// work panics, Shards stops in the same order, and then panics in the goroutine of its caller.
func (c *Client) Shards(ctx context.Context, path string, shards int,
	work func(ctx context.Context, shard int, lock *Lock) error, opts ...Option) error {
	o, err := gather(opts)
	o.name = cmp.Or(o.name, inventName())
	o.owner = cmp.Or(o.owner, o.name)
	if err = cmp.Or(err, checkRecipePath(path), checkWorker(o, shards)); err != nil {
		return about("shards", path, err)
	}
	running, finish := c.beginRecipe(ctx)
	defer finish()
	running, stop := context.WithCancel(running)
	defer stop()
	var crashed atomic.Pointer[error]
	w := &worker{c, path, o, assignment{shards: shards}, work,
		c.settings.Logger.With("group", path, "worker", o.name),
		func(report error) { crashed.CompareAndSwap(nil, &report); stop() }, 0}
	err = w.participate(running)
	if report := crashed.Load(); report != nil {
		panic(*report)
	} else if c.work.isStopping() && ctx.Err() == nil {
		err = ErrClosed
	}
	return about("shards", path, err)
}

// participate joins the group, and joins it again after each loss of the membership.
func (w *worker) participate(ctx context.Context) error {
	for wasMember := false; ; {
		m, err := perform(ctx, w.client, w.path, false,
			func(s *session) (*membership, error) { return w.join(ctx, s) }, (*membership).abandon)
		if err == nil {
			wasMember, err = true, m.run(ctx)
		}
		switch {
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, errStepAside):
			continue
		case wasMember && errors.Is(err, ErrBusy): // Other workers may still be stopping.
		case wasMember && isPassing(err):
		case !isAny(err, errRejoin, errExpired, errStale, ErrLockLost, ErrStaleToken):
			return err
		}
		w.log.Warn("chubby: joining again", "why", err)
		sleep(ctx, time.Second)
	}
}

func isNoPartOfName(r rune) bool { return r == '/' || unicode.IsControl(r) }

// Containers share host names and numbers of processes, so a random part follows them.
func inventName() string {
	host, _ := os.Hostname()
	host = strings.Join(strings.FieldsFunc(host[:min(len(host), 64)], isNoPartOfName), "_")
	return fmt.Sprintf("%s-%d-%08x", strings.ToValidUTF8(host, "_"), os.Getpid(), rand.Uint32())
}

func checkWorker(o options, shards int) error {
	switch {
	case shards < 1 || shards > maxShards:
		return fail(ErrInvalid, "want 1 to %d shards, not %d", maxShards, shards)
	case o.ephemeral:
		return errNotEphemeral
	case o.shared || o.refuseDeadlock:
		return fail(ErrInvalid, "Shared and RefuseDeadlock are no options for shards")
	case len(o.name) > 100 || o.name == "." || o.name == ".." || !utf8.ValidString(o.name) ||
		strings.ContainsFunc(o.name, isNoPartOfName):
		return fail(ErrInvalid, "a worker's name must be that of a file: 1 to 100 bytes of UTF-8, "+
			`without "/" and control characters`)
	}
	return nil
}

// A membership is a worker's time in the group. It ends with its session at the latest.
type membership struct {
	*worker
	session  *session
	cleanup  *cleanup
	number   *Lock  // the shared lock of the file with the number of shards
	file     []byte // the handle of the worker's own file
	instance int64  // of that file

	closeGate     context.CancelCauseFunc
	healthChanged chan struct{}

	mu            sync.Mutex
	shards        []shard
	hasNewFailure bool
}

func (w *worker) join(ctx context.Context, s *session) (*membership, error) {
	m := &membership{worker: w, session: s, cleanup: cleanupOf(ctx), closeGate: func(error) {},
		healthChanged: make(chan struct{}, 1), shards: make([]shard, w.assignment.shards)}
	err := m.agree(ctx)
	if err == nil {
		err = m.enterThroughGate(ctx)
	}
	if err != nil {
		m.abandon()
		return nil, err
	}
	return m, nil
}

// agree locks the number, so that nobody can remove it and make it anew while this worker works.
func (m *membership) agree(ctx context.Context) (err error) {
	path := m.path + "/shards"
	o := options{shared: true, try: true, mustExist: true, owner: m.options.owner,
		lockDelay: m.options.lockDelay}
	if m.number, err = m.session.lock(ctx, path, o); errors.Is(err, ErrNotFound) {
		if err = m.checkUnused(ctx); err == nil {
			o.mustExist, o.contents = false, fmt.Sprintln(m.assignment.shards)
			m.number, err = m.session.lock(ctx, path, o)
		}
	}
	if err != nil {
		return err
	}
	return m.checkNumber(ctx)
}

// checkUnused refuses to make the number anew while a shard is held. The listing has that file
// behind the shards, so it is not missed if it was made before one of them was taken.
func (m *membership) checkUnused(ctx context.Context) error {
	list, err := m.session.list(ctx, m.path)
	if errors.Is(err, ErrNotFound) {
		return nil
	}
	used := slices.IndexFunc(list, func(node Stat) bool {
		return strings.HasPrefix(node.Name, "shard-") && (node.Locked || node.contended)
	})
	if used >= 0 && !slices.ContainsFunc(list, func(node Stat) bool { return node.Name == "shards" }) {
		return fail(ErrBusy, `its file "shards" was removed, and %s is in use: try again when all `+
			"shards are free", list[used].Name)
	}
	return err
}

func (m *membership) checkNumber(ctx context.Context) error {
	file, err := m.session.read(ctx, m.path+"/shards")
	if errors.Is(err, ErrNotFound) {
		return fail(errRejoin, `its file "shards" was removed`)
	} else if err != nil {
		return err
	}
	switch n, err := strconv.ParseUint(strings.TrimRight(string(file.Data), " \r\n"), 10, 16); {
	case err != nil || n < 1 || n > maxShards:
		return fail(ErrInvalid, `its file "shards" holds no number from 1 to %d: remove it, or take `+
			"another path", maxShards)
	case int(n) != m.assignment.shards:
		return fail(ErrInvalid, "the group has %d shards, not %d. All workers must name the same "+
			`number; to change it, stop them all, and remove the file "shards" in this directory`,
			n, m.assignment.shards)
	}
	return nil
}

// enter makes the worker's file. One of that name is another session's, and opening it would keep
// it alive.
func (m *membership) enter(ctx context.Context) error {
	path := m.path + "/members/" + m.options.name
	for after, logged := uint64(0), false; ; {
		opened, err := m.session.open(ctx, &pb.OpenRequest{
			Path: path, Write: true, Ephemeral: true, Create: pb.OpenRequest_CREATE_MUST})
		if errors.Is(err, ErrNotFound) {
			err = m.session.makeParents(ctx, path)
		} else if errors.Is(err, ErrExists) {
			if !logged {
				m.log.Warn("chubby: the name " + m.options.name + " is taken; waiting until that " +
					"worker has left, or its session has expired")
			}
			logged = true
			after, err = m.session.awaitChange(ctx, path, after)
		} else {
			m.file, m.instance = opened.GetHandle(), int64(opened.GetStat().GetInstance())
			return err
		}
		if err != nil {
			return err
		}
	}
}

// leave removes the worker's file, even if somebody else has it open.
func (m *membership) leave() {
	if file := m.file; file != nil {
		m.cleanup.spawn(m.session, func() {
			_, _ = m.session.multi(m.session.ctx, &pb.MultiOp{Kind: pb.MultiOp_DELETE, Handle: file})
			m.session.closeHandle(file)
		})
	}
	m.file = nil
	m.closeGate(nil)
}

func (m *membership) abandon() {
	if m.leave(); m.number != nil {
		m.number.abandon()
	}
}

// run works until the membership ends, and returns why.
func (m *membership) run(ctx context.Context) error {
	defer m.abandon()
	ctx, cancel := m.number.within(ctx)
	defer cancel(nil)
	working, end := m.number.within(ctx)
	defer end(nil)
	m.cleanup.spawn(m.session, func() { m.watchHealth(ctx, func() { end(errStepAside) }) })
	joined := time.Now()
	err := m.follow(working, end)
	if errors.Is(err, errStepAside) {
		m.standAside(ctx, time.Since(joined))
	}
	return err
}

// quietTime is the pause in which changes of the members accumulate before they are listed.
func quietTime(members int) time.Duration { return time.Duration(100+2*members) * time.Millisecond }

// follow works on the assigned shards until ctx ends. It returns when all work has returned.
func (m *membership) follow(ctx context.Context, end context.CancelCauseFunc) error {
	var tasks sync.WaitGroup
	defer tasks.Wait()

	listings := make(chan []string)
	watch := func(path string, read func() error) {
		tasks.Go(func() {
			for after := uint64(0); ctx.Err() == nil; {
				next, err := m.session.awaitChange(ctx, path, after)
				if err == nil {
					err = read()
				}
				if after = cmp.Or(next, after); isPassing(err) {
					after = 0 // The work goes on while a limit refuses a read.
					sleep(ctx, time.Second)
				} else if err != nil {
					end(err)
				}
			}
		})
	}
	watch(m.path+"/shards", func() error { return m.checkNumber(ctx) })
	count := 0
	watch(m.path+"/members", func() error {
		// Workers that start together should not pass the shards from one to the next.
		sleep(ctx, quietTime(count))
		names, err := m.members(ctx)
		if count = len(names); err == nil {
			select {
			case listings <- names:
			case <-ctx.Done():
			}
		}
		return err
	})

	for {
		select {
		case names := <-listings:
			m.assign(ctx, &tasks, names, end)
		case <-ctx.Done():
			m.leave() // The others ask for the shards while the work here stops.
			m.mu.Lock()
			for k := range m.shards {
				m.shards[k].handOver()
			}
			m.mu.Unlock()
			return context.Cause(ctx)
		}
	}
}

// members returns the names that count: those of the oldest ephemeral files.
func (m *membership) members(ctx context.Context) ([]string, error) {
	list, err := inspect(ctx, m.client, m.path, func(*session) ([]Stat, error) {
		list, err := m.session.list(ctx, m.path+"/members")
		if isAny(err, errExpired, ErrNotFound) {
			err = fail(errRejoin, "%v", err)
		}
		return list, err
	})
	if err != nil {
		return nil, err
	}
	list = slices.DeleteFunc(list, func(node Stat) bool { return !node.Ephemeral })
	slices.SortFunc(list, func(a, b Stat) int { return cmp.Compare(a.Instance, b.Instance) })
	own := slices.IndexFunc(list, func(node Stat) bool {
		return node.Instance == m.instance && node.Name == m.options.name
	})
	if own < 0 {
		return nil, fail(errRejoin, `this worker's file in "members" was removed`)
	} else if own >= maxWorkers {
		return nil, errGroupIsFull
	}
	var names []string
	for _, node := range list[:min(len(list), maxWorkers)] {
		names = append(names, node.Name)
	}
	return names, nil
}
