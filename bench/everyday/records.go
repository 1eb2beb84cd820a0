//go:build linux

package main

import (
	"fmt"
	"math/rand/v2"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// orderBytes is the size of a usual record, and stepBytes is how much a producer sends in a step.
	orderBytes = 250
	stepBytes  = 1_000_000

	largestBatch = 8 << 20
	keyCount     = 100_000
)

// records makes the records of a cell. Their values are JSON that compresses to about a quarter.
type records struct {
	values     [][]byte
	headers    []kgo.RecordHeader
	keys       [][]byte // nil for records without keys
	partitions int
	size       int // of a value with the headers
}

func newRecords(c cell) *records {
	r := &records{partitions: c.partitions, size: c.recordBytes}

	random := rand.New(rand.NewPCG(1, 2))
	for range max(5*stepBytes/c.recordBytes, 4) {
		var value []byte
		for len(value) < c.recordBytes {
			value = appendOrder(value, random)
		}
		r.values = append(r.values, value[:c.recordBytes])
	}

	for i := range c.headers {
		header := kgo.RecordHeader{Key: fmt.Sprint("header-", i), Value: fmt.Append(nil, "value-", i)}
		r.headers = append(r.headers, header)
		r.size += len(header.Key) + len(header.Value)
	}

	if c.keys {
		for i := range keyCount {
			r.keys = append(r.keys, fmt.Append(nil, "key-", i))
		}
	}
	return r
}

func appendOrder(b []byte, random *rand.Rand) []byte {
	statuses := []string{"new", "paid", "shipped"}

	b = fmt.Appendf(b, `{"id":%d,"customer":"c-%d","session":"%016x",`, random.IntN(1e6), random.IntN(1e5), random.Uint64())
	b = fmt.Appendf(b, `"at":"2026-03-01T10:%02d:%02dZ","status":"%s",`,
		random.IntN(60), random.IntN(60), statuses[random.IntN(3)])
	b = fmt.Appendf(b, `"items":[{"sku":"sku-%d","quantity":%d,"price":%.2f}],`,
		random.IntN(5000), 1+random.IntN(5), random.Float64()*200)
	return fmt.Appendf(b, `"currency":"EUR","page":"/shop/checkout/confirm","address":{"zip":"%05d","country":"DE"}}`,
		random.IntN(1e5))
}

// countIn returns how many records make up this many bytes, and at least one.
func (r *records) countIn(bytes int) int { return max(bytes/r.size, 1) }

// take returns new records, which go to one partition after another.
func (r *records) take(count int) []*kgo.Record {
	first := rand.IntN(1 << 30)
	memory := make([]kgo.Record, count)
	taken := make([]*kgo.Record, count)

	for i := range taken {
		n := first + i
		memory[i] = kgo.Record{Value: r.values[n%len(r.values)], Headers: r.headers, Partition: int32(n % r.partitions)}
		if r.keys != nil {
			memory[i].Key = r.keys[n%keyCount]
		}
		taken[i] = &memory[i]
	}
	return taken
}
