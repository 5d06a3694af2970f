// SPDX-License-Identifier: Apache-2.0
package main

import (
	"encoding/binary"
	"fmt"
	"math/rand"
	"os"
	"path/filepath"
)

// The offsets are those of docs/internals/FORMATS.md.
const (
	groupNumberAt     = 16
	groupFirstIndexAt = 40
	proofGroupAt      = 40
)

func writeAt(path string, data []byte, offset int) error {
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer file.Close()
	_, err = file.WriteAt(data, int64(offset))
	return err
}

// provenGroup returns the number of the last group that the proof of the log's length covers, or 0.
func (c *cluster) provenGroup(id int) (uint64, error) {
	data, err := os.ReadFile(filepath.Join(c.data[id-1], "progress"))
	if os.IsNotExist(err) {
		return 0, nil
	}
	proven := uint64(0)
	for at := block; at+block <= len(data); at += block {
		if group := binary.LittleEndian.Uint64(data[at+proofGroupAt:]); group > proven {
			proven = group
		}
	}
	return proven, err
}

// ZeroTail implements nemesis.Logs.
func (c *cluster) ZeroTail(id int, rng *rand.Rand) (string, error) {
	path, groups, data, err := c.begun(id)
	if err != nil {
		return "", err
	}
	proven, err := c.provenGroup(id)
	if err != nil {
		return "", err
	}
	covered := 0
	for covered < len(groups) && binary.LittleEndian.Uint64(data[groups[covered].at+groupNumberAt:]) <= proven {
		covered++
	}
	if covered == 0 {
		return "", nil
	}
	first := covered - 1 - rng.Intn(4)
	if first < 0 {
		first = 0
	}
	from, last := groups[first].at, groups[len(groups)-1]
	what := fmt.Sprintf("m%d %s: zeros from %d; ", id, filepath.Base(path), from)
	return what, writeAt(path, make([]byte, last.at+last.size-from), from)
}

// span is the entries of a group, and their two neighbors, which show the terms around them.
type span struct{ first, last uint64 }

func (s span) overlapsAny(others []span) bool {
	for _, other := range others {
		if s.first <= other.last && other.first <= s.last {
			return true
		}
	}
	return false
}

// Misdirect implements nemesis.Logs.
func (c *cluster) Misdirect(ids []int, rng *rand.Rand) (string, error) {
	var damaged []span
	what := ""
	for _, id := range ids {
		path, groups, data, err := c.begun(id)
		if err != nil {
			return "", err
		}
		if len(groups) < 3 {
			continue
		}
		firstIndex := func(i int) uint64 { return binary.LittleEndian.Uint64(data[groups[i].at+groupFirstIndexAt:]) }
		for _, i := range rng.Perm(len(groups) - 2) {
			entries := span{firstIndex(i) - 1, firstIndex(i + 1)}
			if entries.last <= entries.first || entries.overlapsAny(damaged) {
				continue
			}
			source := groups[i+1].at
			if err := writeAt(path, data[source:source+block], groups[i].at); err != nil {
				return "", err
			}
			damaged = append(damaged, entries)
			what += fmt.Sprintf("m%d %s: block %d at %d; ", id, filepath.Base(path), source, groups[i].at)
			break
		}
	}
	return what, nil
}
