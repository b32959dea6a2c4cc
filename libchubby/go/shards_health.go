package chubby

// A worker whose work keeps failing leaves its shards to the others for a while. See "Step aside"
// in docs/recipes/node-layouts.md.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

const (
	failuresToReport    = 2
	failuresToStepAside = 3
	healthyAfter        = time.Minute
	firstBackoff        = 30 * time.Second
	maxBackoff          = 8 * time.Minute
)

var errStepAside = errors.New("the worker has stepped aside")

// mostFail reports whether three quarters of the assigned shards have failed this many times in a
// row. The caller holds mu.
func (m *membership) mostFail(times int) bool {
	assigned, failing := 0, 0
	for _, s := range m.shards {
		if s.assigned {
			assigned++
		}
		if s.failures >= times {
			failing++
		}
	}
	return failing > 0 && 4*failing >= 3*assigned
}

// watchHealth maintains the worker's file in "failing" until ctx ends, and decides to step aside.
func (m *membership) watchHealth(ctx context.Context, stepAside func()) {
	var marker []byte
	defer func() { m.session.closeHandle(marker) }()
	for {
		select {
		case <-m.healthChanged:
		case <-ctx.Done():
			return
		}
		m.mu.Lock()
		isFailing, hasNewFailure := m.mostFail(failuresToReport), m.hasNewFailure
		shouldLeave := hasNewFailure && m.mostFail(failuresToStepAside)
		m.hasNewFailure = false
		m.mu.Unlock()
		if !isFailing {
			m.session.closeHandle(marker)
			marker = nil
		} else if marker == nil {
			marker = m.markFailing(ctx)
		}
		if shouldLeave && marker != nil && m.hasHealthyMember(ctx) {
			stepAside()
			<-ctx.Done()
			return
		}
	}
}

// markFailing returns the handle of the worker's file in "failing", or nil.
func (m *membership) markFailing(ctx context.Context) []byte {
	opened, err := m.session.openOrMake(ctx, &pb.OpenRequest{Path: m.path + "/failing/" +
		m.options.name, Write: true, Ephemeral: true, Create: pb.OpenRequest_CREATE_MAY})
	if err != nil && ctx.Err() == nil {
		m.log.Warn("chubby: cannot report that the work keeps failing", "why", err)
	}
	return opened.GetHandle()
}

// hasHealthyMember reports whether another member is known that could take over.
func (m *membership) hasHealthyMember(ctx context.Context) bool {
	list, err := m.session.list(ctx, m.path+"/failing")
	if err != nil {
		return false
	}
	failing := map[string]bool{m.options.name: true}
	for _, node := range list {
		failing[node.Name] = true
	}
	names, err := m.members(ctx)
	return err == nil && slices.ContainsFunc(names, func(name string) bool { return !failing[name] })
}

// standAside waits until the backoff has passed, the group has no members, or ctx ends.
func (m *membership) standAside(ctx context.Context, wasMemberFor time.Duration) {
	if m.backoff = min(2*m.backoff, maxBackoff); m.backoff == 0 || wasMemberFor > maxBackoff {
		m.backoff = firstBackoff
	}
	m.log.Warn(fmt.Sprintf("chubby: the work keeps failing on most shards; stepping aside for %.0f s",
		m.backoff.Seconds()))
	ctx, cancel := context.WithTimeout(ctx, m.backoff)
	defer cancel()
	for ctx.Err() == nil {
		for list, err := range m.client.WatchDir(ctx, m.path+"/members") {
			if err != nil {
				sleep(ctx, time.Second)
			} else if !slices.ContainsFunc(list, func(node Stat) bool { return node.Ephemeral }) {
				return
			}
			sleep(ctx, quietTime(len(list)))
		}
	}
}
