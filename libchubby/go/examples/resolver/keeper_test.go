package resolver

import (
	"slices"
	"strings"
	"testing"
	"time"

	chubby "chubby.invalid/chubby.git/libchubby/go"
)

func TestKeeper(t *testing.T) {
	// Each letter is a value. Its upper case is another value under the same name.
	for name, steps := range map[string][]struct {
		second      int64
		exact, want string
	}{
		"rolling update": {{0, "ab", "ab"}, {1, "b", "b"}, {2, "bc", "bc"}, {3, "c", "c"}},
		"slow decline":   {{0, "abc", "abc"}, {1, "ab", "ab"}, {17, "a", "a"}},
		"time limit":     {{0, "abc", "abc"}, {1, "a", "abc"}, {60, "", "abc"}, {61, "", ""}},
		"partition": {{0, "abcd", "abcd"}, {1, "abc", "abc"}, {90, "ab", "ab"}, {99, "a", "abc"},
			{120, "", "abc"}, {130, "A", "Abc"}, {131, "Abe", "Abe"}},
	} {
		k := keeper{limit: time.Minute}
		for _, step := range steps {
			var exact []chubby.Member
			for value := range strings.SplitSeq(step.exact, "") {
				exact = append(exact, chubby.Member{Name: strings.ToLower(value), Value: value})
			}
			var got []byte
			for _, member := range k.update(exact, time.Unix(step.second, 0)) {
				got = append(got, member.Value...)
			}
			if slices.Sort(got); string(got) != step.want {
				t.Errorf("%s: got %q at step %v", name, got, step)
			}
		}
	}
}
