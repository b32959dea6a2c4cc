package chubby

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"strconv"
)

const (
	maxShards  = 1024
	maxWorkers = 1024
)

func hash(data []byte) uint64 {
	sum := sha256.Sum256(data)
	return binary.BigEndian.Uint64(sum[:])
}

// ShardOf returns the shard of a key, from 0, as the clients in all languages compute it. It
// returns -1 if shards is not positive.
func ShardOf(key string, shards int) int {
	if shards < 1 {
		return -1
	}
	return int(hash([]byte(key)) % uint64(shards))
}

// An assignment says which member should work on each shard. It keeps the hashes of a member while
// that stays, so a join costs one hash for each shard.
type assignment struct {
	shards int
	hashes map[string][]uint64
}

// compute gives each shard to the member with the largest hash among those that have room. Of
// equal hashes the larger name wins. There must be a member.
func (a *assignment) compute(members []string) []string {
	names := slices.Sorted(slices.Values(members))
	kept, hashes := map[string][]uint64{}, make([][]uint64, len(names))
	for i, name := range names {
		if hashes[i] = a.hashes[name]; hashes[i] == nil {
			for shard := range a.shards {
				hashes[i] = append(hashes[i], hash([]byte(strconv.Itoa(shard)+"/"+name)))
			}
		}
		kept[name] = hashes[i]
	}
	a.hashes = kept
	each, spare := a.shards/len(names), a.shards%len(names)
	loads, result := make([]int, len(names)), make([]string, a.shards)
	for shard := range result {
		best := -1
		for i := range names {
			if loads[i] < each+min(spare, 1) && (best < 0 || hashes[i][shard] >= hashes[best][shard]) {
				best = i
			}
		}
		if loads[best]++; loads[best] > each {
			spare--
		}
		result[shard] = names[best]
	}
	return result
}
