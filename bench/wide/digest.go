package main

import (
	"bytes"
	"encoding/csv"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"math"
	"slices"
	"strconv"
)

// digest identifies records in any order. The zero value has none.
type digest struct {
	count int
	sum   uint64
}

var digestSeed = maphash.MakeSeed()

func (d digest) String() string {
	return fmt.Sprintf("%d records with the digest %016x", d.count, d.sum)
}

// addBytes adds a record that is compared byte for byte.
func (d *digest) addBytes(b []byte) { d.add(maphash.Bytes(digestSeed, b)) }

// addCells adds a record that is compared field by field, with hashField.
func (d *digest) addCells(names, cells []string) {
	var sum uint64
	for i, cell := range cells {
		sum += hashField(names[i], cell)
	}
	d.add(sum)
}

func (d *digest) add(hash uint64) {
	d.count++
	d.sum += maphash.Comparable(digestSeed, hash) // hashed again, so that records cannot swap fields unnoticed
}

// hashField hashes a field so that CSV and every writer of JSON agree. Numbers count to four decimals, nested values in their
// canonical form, and an empty cell like a missing one.
func hashField(name, cell string) uint64 {
	if cell == "" {
		return 0
	}

	type field struct {
		name, text string
		number     float64
	}

	switch first := cell[0]; {
	case first == '-' || '0' <= first && first <= '9':
		if number, err := strconv.ParseFloat(cell, 64); err == nil {
			whole, fraction := math.Modf(number)
			return maphash.Comparable(digestSeed, field{name: name, number: whole + math.Round(fraction*1e4)/1e4})
		}
	case first == '{' || first == '[':
		if value := jsontext.Value(cell); value.Canonicalize() == nil {
			cell = string(value)
		}
	}

	return maphash.Comparable(digestSeed, field{name: name, text: cell})
}

// A format computes the digest of an output.
type format func(data []byte) (digest, error)

// asLines takes each line as a record, and compares it byte for byte.
func asLines(data []byte) (d digest, _ error) {
	for line := range bytes.Lines(data) {
		d.addBytes(bytes.TrimSuffix(line, []byte("\n")))
	}
	return d, nil
}

// asEvents takes the data of each server-sent event that has no name.
func asEvents(f format) format {
	return func(stream []byte) (digest, error) {
		var records []byte
		for event := range bytes.SplitSeq(stream, []byte("\n\n")) {
			if head, data, _ := bytes.Cut(event, []byte("data: ")); !bytes.Contains(head, []byte("event: ")) {
				records = append(append(records, data...), '\n')
			}
		}
		return f(records)
	}
}

// inColumn returns the format of CSV that has a record in one column.
func inColumn(name string, inner format) format {
	return func(data []byte) (digest, error) {
		rows, err := csv.NewReader(bytes.NewReader(bytes.TrimPrefix(data, []byte("\uFEFF")))).ReadAll()
		if err != nil || len(rows) == 0 || !slices.Contains(rows[0], name) {
			return digest{}, errors.Join(err, fmt.Errorf("the CSV has no column %s", name))
		}

		var records []byte
		column := slices.Index(rows[0], name)
		for _, cells := range rows[1:] {
			records = append(append(records, cells[column]...), '\n')
		}
		return inner(records)
	}
}

// asCSV takes the fields of each row below the header.
func asCSV(data []byte) (d digest, _ error) {
	reader := csv.NewReader(bytes.NewReader(data))
	reader.ReuseRecord = true

	var names []string
	for {
		cells, err := reader.Read()
		switch {
		case errors.Is(err, io.EOF):
			return d, nil
		case err != nil:
			return d, err
		case names == nil:
			names = slices.Clone(cells)
		default:
			d.addCells(names, cells)
		}
	}
}

// asJSON takes the fields of each object in a sequence.
func asJSON(data []byte) (d digest, _ error) {
	err := eachObject(data, func(names, cells []string) error {
		d.addCells(names, cells)
		return nil
	})
	return d, err
}

// inField returns the format of objects that each have a record in one field, either nested or as a string.
func inField(name string, inner format) format {
	return func(data []byte) (digest, error) {
		var records []byte
		err := eachObject(data, func(names, cells []string) error {
			i := slices.Index(names, name)
			if i < 0 {
				return fmt.Errorf("an object has the fields %v, and not %s", names, name)
			}

			records = append(append(records, cells[i]...), '\n')
			return nil
		})
		if err != nil {
			return digest{}, err
		}

		return inner(records)
	}
}

// eachObject calls f with the fields of each object in a sequence, which may be in arrays. The slices are reused.
func eachObject(data []byte, f func(names, cells []string) error) error {
	decoder := jsontext.NewDecoder(bytes.NewBuffer(data), jsontext.AllowDuplicateNames(true))

	var names, cells []string
	for {
		token, err := decoder.ReadToken()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}

		switch token.Kind() {
		case '{', '[', ']':
			names, cells = names[:0], cells[:0]
		case '}':
			err = f(names, cells)
		default:
			names = append(names, token.String())

			var cell string
			cell, err = readCell(decoder)
			cells = append(cells, cell)
		}
		if err != nil {
			return err
		}
	}
}

// readCell returns the next value as CSV would have it.
func readCell(decoder *jsontext.Decoder) (string, error) {
	if kind := decoder.PeekKind(); kind == '{' || kind == '[' {
		value, err := decoder.ReadValue()
		return string(value), err
	}

	token, err := decoder.ReadToken()
	if err != nil || token.Kind() == 'n' {
		return "", err
	}
	return token.String(), nil
}
