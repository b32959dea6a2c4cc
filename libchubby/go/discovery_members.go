package chubby

import (
	"context"
	"errors"
	"iter"
	"slices"
	"strings"
	"sync"

	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

// readsAtOnce keeps the first list from taking one round trip per member.
const readsAtOnce = 64

// Members returns the members that are registered in the directory path, sorted by name. A missing
// directory has none.
func (c *Client) Members(ctx context.Context, path string) ([]Member, error) {
	if err := checkRecipePath(path); err != nil {
		return nil, about("members of", path, err)
	}
	list, err := inspect(ctx, c, path, func(s *session) ([]Member, error) {
		r := &roster{path: path}
		err := r.reload(ctx, s)
		return r.members(), err
	})
	return list, about("members of", path, err)
}

// WatchMembers yields the result of [Client.Members], and again after each change. It may skip a
// list that is replaced quickly. During an outage it yields nothing, so keep using the last list.
// After the first list, it retries every error, and ends only with ctx or the client.
func (c *Client) WatchMembers(ctx context.Context, path string) iter.Seq2[[]Member, error] {
	return func(yield func([]Member, error) bool) {
		if err := checkRecipePath(path); err != nil {
			yield(nil, about("watch", path, err))
			return
		}
		r := &roster{path: path, changed: true}
		for isFirst, hasWarned := true, false; ; {
			_, err := perform(ctx, c, path, false,
				func(s *session) (any, error) { return nil, r.advance(ctx, s) }, nil)
			if err != nil && (isFirst || ctx.Err() != nil || errors.Is(err, ErrClosed)) {
				yield(nil, about("watch", path, err))
				return
			} else if err != nil && !hasWarned {
				c.settings.Logger.Warn("chubby: a watch of members is retrying", "path", path, "why", err)
			}
			if hasWarned = err != nil; hasWarned {
				sleep(ctx, discoveryRetry)
			} else if r.changed {
				if isFirst, r.changed = false, false; !yield(r.members(), nil) {
					return
				}
			}
		}
	}
}

type memberFile struct {
	Stat
	value string
}

// A roster mirrors the directory of a service.
type roster struct {
	path    string
	files   []memberFile // sorted by name
	changed bool
	denied  bool // an entry was unreadable, and no event reports that an ACL has changed
	warned  bool // denied has been logged
	session *session
	after   uint64 // all changes up to this revision are applied
}

func (r *roster) members() []Member {
	list := make([]Member, len(r.files))
	for i, file := range r.files {
		list[i] = Member{file.Name, file.value}
	}
	return list
}

// advance waits for changes, and reads only the files that they name.
func (r *roster) advance(ctx context.Context, s *session) error {
	if s != r.session {
		r.session, r.after = s, 0 // The cell may be a new one, with other revisions.
		s.logOutages()
	}
	feed, err := s.awaitEvents(ctx, r.path, r.after)
	if err != nil {
		return err
	}
	var names []string
	for _, event := range feed.GetEvents() {
		names = append(names, event.Name)
	}
	// An event without a name is about the directory itself, or says that events were lost.
	if r.after == 0 || r.denied || slices.ContainsFunc(feed.GetEvents(), func(e *pb.Event) bool {
		return e.Name == "" || e.Kind == pb.EventKind_EVENT_LOST
	}) {
		err = r.reload(ctx, s)
	} else {
		err = r.refresh(ctx, s, names)
	}
	if err == nil {
		r.after = max(feed.GetRevision(), 1)
	}
	return err
}

// reload refreshes the files in which a listing differs from the roster.
func (r *roster) reload(ctx context.Context, s *session) error {
	list, err := s.list(ctx, r.path)
	if err != nil && !errors.Is(err, ErrNotFound) {
		return err
	}
	r.denied = false
	var names []string
	current := map[string]bool{}
	for _, node := range list {
		if i, known := r.find(node.Name); known && r.files[i].Generation == node.Generation &&
			r.files[i].Modified.Equal(node.Modified) {
			current[node.Name] = true
		} else if node.Ephemeral && !node.IsDir {
			names = append(names, node.Name)
		}
	}
	for _, file := range r.files {
		if !current[file.Name] {
			names = append(names, file.Name)
		}
	}
	return r.refresh(ctx, s, names)
}

// refresh reads by path, because a handle would keep the entry of a dead member alive.
func (r *roster) refresh(ctx context.Context, s *session, names []string) error {
	slices.Sort(names)
	for batch := range slices.Chunk(slices.Compact(names), readsAtOnce) {
		files, errs := make([]*File, len(batch)), make([]error, len(batch))
		var reads sync.WaitGroup
		for i, name := range batch {
			reads.Go(func() { files[i], errs[i] = s.read(ctx, r.path+"/"+name) })
		}
		reads.Wait()
		for i, name := range batch {
			if errs[i] != nil && !isAny(errs[i], ErrNotFound, ErrIsDirectory, ErrPermission) {
				r.after = 0 // The next round starts from a listing.
				return errs[i]
			}
			r.denied = r.denied || errors.Is(errs[i], ErrPermission)
			if r.denied && !r.warned {
				r.warned = true
				s.client.settings.Logger.Warn("chubby: omitting members for which this client "+
					"lacks read permission; see `chubby acl`", "path", r.path, "why", errs[i])
			}
			r.set(name, files[i])
		}
	}
	r.warned = r.denied
	return nil
}

func (r *roster) find(name string) (int, bool) {
	return slices.BinarySearchFunc(r.files, name,
		func(file memberFile, name string) int { return strings.Compare(file.Name, name) })
}

func (r *roster) set(name string, file *File) {
	i, known := r.find(name)
	switch isMember := file != nil && file.Ephemeral && !file.IsDir && len(file.Data) > 0; {
	case isMember && known:
		r.changed = r.changed || r.files[i].value != string(file.Data)
		r.files[i] = memberFile{file.Stat, string(file.Data)}
	case isMember:
		r.files, r.changed = slices.Insert(r.files, i, memberFile{file.Stat, string(file.Data)}), true
	case known:
		r.files, r.changed = slices.Delete(r.files, i, i+1), true
	}
}
