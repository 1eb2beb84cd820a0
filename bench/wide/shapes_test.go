package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"testing"

	"github.com/twmb/avro"
)

func written(t *testing.T, in *input, name string) []byte {
	t.Helper()

	var file bytes.Buffer
	w := bufio.NewWriter(&file)
	if !in.writeFile(w, name) || w.Flush() != nil {
		t.Fatalf("cannot write %s", name)
	}
	return file.Bytes()
}

func TestAllFormsOfAShapeHaveTheSameRecords(t *testing.T) {
	for _, shape := range shapeNames {
		t.Run(shape, func(t *testing.T) {
			in := newInput(shape, 200)

			want := mustDigest(t, asJSON, string(written(t, in, "lines")))
			if want.count != in.records {
				t.Fatalf("the lines have %v", want)
			}

			for name, f := range map[string]format{"csv": asCSV, "array": asJSON} {
				if got := mustDigest(t, f, string(written(t, in, name))); got != want {
					t.Errorf("%s has %v, and the lines %v", name, got, want)
				}
			}

			if _, err := avro.Parse(avroSchema(in.schema())); err != nil {
				t.Error(err)
			}
			if schema := connectSchema(in.schema()); !json.Valid([]byte(schema)) {
				t.Errorf("Connect's schema is not JSON: %s", schema)
			}
		})
	}
}

func TestTheSeedDecidesTheRecords(t *testing.T) {
	for _, shape := range shapeNames {
		first := func(seed uint64) []byte {
			value, _ := newGenerator(shape, 1000, seed).next()
			return value
		}

		if one, again, other := first(1), first(1), first(2); !bytes.Equal(one, again) || bytes.Equal(one, other) {
			t.Errorf("%s: the seeds 1, 1 and 2 give\n%s\n%s\n%s", shape, one, again, other)
		}
	}
}

func TestShapesDiffer(t *testing.T) {
	const records = 2000

	tests := []struct {
		shape                string
		minBytes, maxBytes   int
		minHotKey, maxHotKey int
	}{
		{"orders", 120, 140, 1, records / 50},
		{"wide", 900, 1500, 1, records / 50},
		{"nested", 200, 400, 1, records / 50},
		{"text", 400, 800, 1, records / 50},
		{"skewed", 120, 140, records / 5, records / 2},
	}
	for _, test := range tests {
		size, perKey := 0, map[string]int{}
		for value, cells := range newInput(test.shape, records).all() {
			size += len(value)
			perKey[cells[1]]++
		}

		if mean := size / records; mean < test.minBytes || mean > test.maxBytes {
			t.Errorf("%s: a record has %d bytes", test.shape, mean)
		}
		if hot := slices.Max(slices.Collect(maps.Values(perKey))); hot < test.minHotKey || hot > test.maxHotKey {
			t.Errorf("%s: the most frequent key has %d records", test.shape, hot)
		}
	}
}
