package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/bits"
	"os"
	"path/filepath"
	"slices"
)

// Java's standalone worker keeps its offsets as a serialized HashMap<byte[], byte[]>. These are the fixed parts of such a stream
// (Java Object Serialization Specification, chapter 6).
const (
	// mapHeader ends before the values of loadFactor and threshold.
	mapHeader = "\xac\xed\x00\x05sr\x00\x11java.util.HashMap\x05\x07\xda\xc1\xc3\x16\x60\xd1\x03\x00\x02" +
		"F\x00\x0aloadFactorI\x00\x09thresholdxp"
	loadFactor = "\x3f\x40\x00\x00"
	// sizesBlock comes before the numbers of buckets and entries.
	sizesBlock = "w\x08"
	firstArray = "ur\x00\x02[B\xac\xf3\x17\xf8\x06\x08\x54\xe0\x02\x00\x00xp"
	laterArray = "uq\x00\x7e\x00\x02"
	nullArray  = "p"
	mapEnd     = "x"
)

var errOffsetFile = errors.New("it is not an offset file of a Connect worker; name another file in offset.storage.file.filename")

func readOffsetFile(path string) (map[string]entry, error) {
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) || err == nil && len(data) == 0 {
		return map[string]entry{}, nil
	} else if err != nil {
		return nil, err
	}
	entries, err := parseOffsetFile(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return entries, nil
}

func parseOffsetFile(data []byte) (map[string]entry, error) {
	const sizes = len(loadFactor) + 4 + len(sizesBlock) + 4 + 4
	rest, ok := bytes.CutPrefix(data, []byte(mapHeader))
	if !ok || len(rest) < sizes {
		return nil, errOffsetFile
	}
	count := binary.BigEndian.Uint32(rest[sizes-4:])
	rest = rest[sizes:]
	entries := map[string]entry{}
	for range count {
		var key, value []byte
		if key, rest, ok = cutArray(rest); ok {
			value, rest, ok = cutArray(rest)
		}
		if !ok {
			return nil, errOffsetFile
		}
		if value != nil {
			entries[string(key)] = entry{value: value}
		}
	}
	if string(rest) != mapEnd {
		return nil, errOffsetFile
	}
	return entries, nil
}

func cutArray(data []byte) (array, rest []byte, ok bool) {
	if rest, ok = bytes.CutPrefix(data, []byte(nullArray)); ok {
		return nil, rest, true
	}
	if rest, ok = bytes.CutPrefix(data, []byte(firstArray)); !ok {
		rest, ok = bytes.CutPrefix(data, []byte(laterArray))
	}
	if !ok || len(rest) < 4 || int64(binary.BigEndian.Uint32(rest)) > int64(len(rest)-4) {
		return nil, nil, false
	}
	end := 4 + int(binary.BigEndian.Uint32(rest))
	return rest[4:end], rest[end:], true
}

func formatOffsetFile(entries map[string]entry) []byte {
	buckets := uint32(1) << bits.Len(uint(2*len(entries)+15))
	data := binary.BigEndian.AppendUint32([]byte(mapHeader+loadFactor), buckets/4*3)
	data = binary.BigEndian.AppendUint32(append(data, sizesBlock...), buckets)
	data = binary.BigEndian.AppendUint32(data, uint32(len(entries)))
	header := firstArray
	for _, key := range slices.Sorted(maps.Keys(entries)) {
		for _, array := range [][]byte{[]byte(key), entries[key].value} {
			data = binary.BigEndian.AppendUint32(append(data, header...), uint32(len(array)))
			data, header = append(data, array...), laterArray
		}
	}
	return append(data, mapEnd...)
}

// writeOffsetFile replaces the file completely or not at all.
func writeOffsetFile(path string, entries map[string]entry) error {
	f, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".*")
	if err != nil {
		return err
	}
	_, err = f.Write(formatOffsetFile(entries))
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		_ = os.Remove(f.Name())
	}
	return err
}
