package streams

import (
	"encoding/binary"
	"math/bits"
	"slices"
)

// What a subscription asks for, with Java's numbers.
const (
	unsubscribe byte = iota
	unsubscribeAndAnswer
	answerAlways
	answerIfFound
)

const (
	subscriptionVersion = 1
	responseVersion     = 0
	noHash              = 0x80 // a flag in the byte of the version
	hashSize            = 16
)

// subscription is the interest of a left entry in a foreign key. Its format is Java's.
type subscription struct {
	instruction byte
	hash        []byte // of the left value, or nil if it is deleted
	key         []byte // the encoded primary key
	partition   int32  // of the left entry, or -1
}

func (s subscription) encode() []byte {
	return appendInt32(slices.Concat([]byte{s.flagged(subscriptionVersion), s.instruction}, s.hash, s.key), int(s.partition))
}

// response returns the answer with an encoded right value.
func (s subscription) response(value []byte) []byte {
	return slices.Concat([]byte{s.flagged(responseVersion)}, s.hash, value)
}

func (s subscription) flagged(version byte) byte {
	if s.hash == nil {
		return version | noHash
	}
	return version
}

// parseSubscription reads a subscription from the topic or store with a name. Version 0 has no partition.
func parseSubscription(data []byte, name string) subscription {
	f := fields{data: data}
	version := f.byte()
	s := subscription{instruction: f.byte(), partition: -1}
	if s.hash = readHash(&f, version); version&^noHash == 0 {
		s.key = f.data
	} else {
		s.key = f.bytes(len(f.data) - 4)
		s.partition = int32(f.int32())
	}
	f.bad = f.bad || version&^noHash > subscriptionVersion || s.instruction > answerIfFound
	f.check(name)
	return s
}

func readHash(f *fields, version byte) []byte {
	if version&noHash != 0 {
		return nil
	}
	return f.bytes(hashSize)
}

// murmur3 returns MurmurHash3 (x64, 128 bits) with the seed and the byte order of Kafka Streams.
func murmur3(data []byte) []byte {
	const seed, c1, c2 = 104729, 0x87c37b91114253d5, 0x4cf5ad432745937f
	h1, h2, n := uint64(seed), uint64(seed), uint64(len(data))
	scramble := func(block []byte) (k1, k2 uint64) {
		k1, k2 = binary.LittleEndian.Uint64(block), binary.LittleEndian.Uint64(block[8:])
		return bits.RotateLeft64(k1*c1, 31) * c2, bits.RotateLeft64(k2*c2, 33) * c1
	}
	for ; len(data) >= hashSize; data = data[hashSize:] {
		k1, k2 := scramble(data)
		h1 = (bits.RotateLeft64(h1^k1, 27)+h2)*5 + 0x52dce729
		h2 = (bits.RotateLeft64(h2^k2, 31)+h1)*5 + 0x38495ab5
	}
	var tail [hashSize]byte
	copy(tail[:], data)
	k1, k2 := scramble(tail[:])
	h1, h2 = h1^k1^n, h2^k2^n
	avalanche := func(h uint64) uint64 {
		h = (h ^ h>>33) * 0xff51afd7ed558ccd
		h = (h ^ h>>33) * 0xc4ceb9fe1a85ec53
		return h ^ h>>33
	}
	h1, h2 = avalanche(h1+h2), avalanche(h1+2*h2)
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, h1+h2), h1+2*h2)
}
