package erasure

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"slices"

	"github.com/klamm/klamm/internal/protocol/record"
)

// Digest is the beginning of a key's SHA-256.
type Digest [12]byte

// DigestOf returns the digest of a key.
func DigestOf(key []byte) Digest {
	sum := sha256.Sum256(key)
	return Digest(sum[:len(Digest{})])
}

// Key stands for the old records of a key that an erasure cannot name, because the leader had dropped them already. A replica
// that compacts later may still have them, and so may a restore point. They would come back in the place of the erased ones.
type Key struct {
	Digest Digest
	// Before limits the records to those below its offset, in its leader epoch or an earlier one. So a key can be used again,
	// also after a truncation or a restore has moved the partition's end back.
	Before Record
}

func compareKeys(a, b Key) int {
	return cmp.Or(bytes.Compare(a.Digest[:], b.Digest[:]), compareRecords(a.Before, b.Before))
}

// Keys is an immutable set of one partition's keys. The zero value is empty.
type Keys struct {
	keys []Key // sorted, without duplicates
}

// NewKeys returns the set of these keys, which may have any order and duplicates.
func NewKeys(keys ...Key) Keys {
	sorted := slices.Clone(keys)
	slices.SortFunc(sorted, compareKeys)
	return Keys{slices.Compact(sorted)}
}

// Len returns the number of keys.
func (ks Keys) Len() int { return len(ks.keys) }

// IsZero reports whether there are none.
func (ks Keys) IsZero() bool { return len(ks.keys) == 0 }

// All returns the keys. The caller must not change them.
func (ks Keys) All() []Key { return ks.keys }

// End returns the offset from which no record matches.
func (ks Keys) End() (end int64) {
	for _, k := range ks.keys {
		end = max(end, k.Before.Offset)
	}
	return end
}

// Find calls visit for each record in some batches whose key is in the set, and says whether that record is erased.
func (ks Keys) Find(codecs *record.Codecs, batches []byte, visit func(r record.Record, at Record, erased bool)) error {
	for len(batches) > 0 {
		b, rest, err := record.Next(batches)
		if err != nil {
			return err
		}
		batches = rest
		if b.IsControl() {
			continue
		}

		err = b.Each(codecs, anyOutput, func(r record.Record) error {
			at := Record{r.Offset, b.LeaderEpoch()}
			if known, erased := ks.match(r.Key, at); known {
				visit(r, at, erased)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// match reports whether the set has a record's key, and whether that record is old enough to be erased.
func (ks Keys) match(key []byte, at Record) (known, erased bool) {
	if key == nil {
		return false, false
	}

	digest := DigestOf(key)
	i, known := slices.BinarySearchFunc(ks.keys, digest, func(k Key, d Digest) int { return bytes.Compare(k.Digest[:], d[:]) })
	for ; i < len(ks.keys) && ks.keys[i].Digest == digest; i++ {
		if before := ks.keys[i].Before; at.Offset < before.Offset && at.Epoch <= before.Epoch {
			return true, true
		}
	}
	return known, false
}

// MarshalText returns the set in base 64. Each key is its digest, and then its offset and its epoch as varints.
func (ks Keys) MarshalText() ([]byte, error) {
	var data []byte
	for _, k := range ks.keys {
		data = append(data, k.Digest[:]...)
		data = appendRecord(data, k.Before, Record{})
	}
	return base64.StdEncoding.AppendEncode(nil, data), nil
}

// UnmarshalText reads what MarshalText has returned.
func (ks *Keys) UnmarshalText(text []byte) error {
	data, err := base64.StdEncoding.AppendDecode(nil, text)
	if err != nil {
		return errEncoding
	}

	var keys []Key
	for len(data) > 0 {
		var k Key
		data = data[copy(k.Digest[:], data):]

		var size int
		if k.Before, size = readRecord(data, Record{}); size == 0 {
			return errEncoding
		}
		keys, data = append(keys, k), data[size:]
	}

	*ks = NewKeys(keys...)
	return nil
}
