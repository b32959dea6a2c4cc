package chubby

import (
	"encoding/hex"
	"os"
	"strconv"
	"strings"
	"testing"
)

func TestVectors(t *testing.T) {
	text, err := os.ReadFile("../../test/unit/library/shard_vectors.txt")
	if _, missing := os.Stat("../../proto"); missing != nil {
		t.Skip("the vectors are in chubby's repository")
	} else if err != nil {
		t.Fatal(err)
	}
	seen := map[string]int{}
	for line := range strings.Lines(string(text)) {
		words := strings.Split(strings.TrimSuffix(line, "\n"), " ")
		if words[0] == "#" {
			continue
		}
		seen[words[0]]++
		shards, _ := strconv.Atoi(words[1])
		if words[0] == "key" {
			key, _ := hex.DecodeString(strings.TrimPrefix(words[2], "-"))
			if got := ShardOf(string(key), shards); strconv.Itoa(got) != words[3] {
				t.Errorf("%s: got %d", line, got)
			}
			continue
		}
		names, a := strings.Split(words[2], ","), assignment{shards: shards}
		a.compute(names[:1]) // Hashes that are kept must change nothing.
		got := a.compute(names)
		for shard, want := range strings.Split(words[3], ",") {
			if i, _ := strconv.Atoi(want); got[shard] != names[i] {
				t.Fatalf("%.80s: shard %d goes to %s, not to %s", line, shard, got[shard], names[i])
			}
		}
	}
	if seen["key"] == 0 || seen["assign"] == 0 {
		t.Fatal("too few vectors:", seen)
	}
}
