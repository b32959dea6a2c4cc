// Entrypoints is the driver of the table in test/conformance/entry_points, whose README.md has the
// protocol.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	chubby "chubby.invalid/chubby.git/libchubby/go"
)

// A command has a verb, and its arguments in their order.
type command struct {
	ctx    context.Context
	verb   string
	names  []string
	values map[string]string
}

func (c command) has(name string) bool {
	_, found := c.values[name]
	return found
}

func (c command) number(name string) int64 {
	n, _ := strconv.ParseInt(c.values[name], 10, 64)
	return n
}

func (c command) time(name string) time.Duration {
	return time.Duration(c.number(name)) * time.Millisecond
}

// A scene is the state of one trial, which has its own goroutine.
type scene struct {
	name     string
	commands chan command
	client   *chubby.Client
	timeout  time.Duration // of each call; 0 means none
	locks    []*chubby.Lock
	details  string // of the answer "ok"

	mu     sync.Mutex
	cancel context.CancelFunc // of the latest command
}

func (s *scene) say(words ...any) { fmt.Println(append([]any{s.name}, words...)...) }

func (s *scene) post(c command) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch c.verb {
	case "cancel":
		s.cancel()
	case "close":
		close(s.commands)
	default:
		c.ctx, s.cancel = context.WithCancel(context.Background())
		s.commands <- c
	}
}

// limited returns the command's context, with a deadline if the limit is not 0.
func limited(c command, limit time.Duration) (context.Context, context.CancelFunc) {
	if limit == 0 {
		return context.WithCancel(c.ctx)
	}
	return context.WithTimeout(c.ctx, limit)
}

func (s *scene) execute(c command) {
	var cancel context.CancelFunc
	c.ctx, cancel = limited(c, s.timeout)
	defer cancel()
	name, _, _ := strings.Cut(c.verb, "/")
	err := rows[name](s, c)
	switch {
	case err == nil:
		s.say("ok", s.details)
		s.details = ""
	case errors.Is(err, chubby.ErrBusy), errors.Is(err, context.DeadlineExceeded) &&
		!errors.Is(err, chubby.ErrUnavailable) && !errors.Is(err, chubby.ErrOutcomeUnknown):
		s.say("busy")
	case errors.Is(err, chubby.ErrDeadlock):
		s.say("deadlock")
	case errors.Is(err, chubby.ErrLockLost):
		s.say("lost")
	default:
		s.say("failed", strings.ReplaceAll(err.Error(), "\n", " "))
	}
}

type grant interface {
	Token() int64
	Sequencer() string
	FenceName() string
}

// serve reports a grant, and runs commands until the hold is to end. It returns the context for
// the release.
func (s *scene) serve(g grant, details string, isHeld func() bool) context.Context {
	s.say(fmt.Sprintf("granted token=%d sequencer=%s fence=%s %s", g.Token(), g.Sequencer(),
		g.FenceName(), details))
	for c := range s.commands {
		switch {
		case c.verb == "return":
			return c.ctx
		case c.verb == "held" && isHeld():
			s.say("ok held=1")
		case c.verb == "held":
			s.say("ok held=0")
		default:
			s.execute(c)
		}
	}
	return context.Background()
}

func (s *scene) run() {
	for c := range s.commands {
		s.execute(c)
	}
	_ = s.client.Close()
	s.say("closed")
}

func main() {
	scenes := map[string]*scene{}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := strings.Fields(lines.Text())
		c := command{verb: words[1], values: map[string]string{}}
		for _, word := range words[2:] {
			name, value, _ := strings.Cut(word, "=")
			c.names, c.values[name] = append(c.names, name), value
		}
		s := scenes[words[0]]
		if s == nil {
			s = &scene{name: words[0], commands: make(chan command, 16)}
			scenes[s.name] = s
			go s.run()
		}
		if s.post(c); c.verb == "close" {
			delete(scenes, s.name)
		}
	}
}
