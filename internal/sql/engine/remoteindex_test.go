package engine

import (
	"bufio"
	"bytes"
	"testing"
)

func FuzzReadFrame(f *testing.F) {
	f.Add([]byte("\x03abc\x00"))
	f.Add([]byte("\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"))

	f.Fuzz(func(t *testing.T, data []byte) {
		frame, err := readFrame(bufio.NewReader(bytes.NewReader(data)), nil)
		if err != nil {
			return
		}

		var written bytes.Buffer
		w := bufio.NewWriter(&written)
		_ = writeFrame(w, frame)
		_ = w.Flush()

		if again, err := readFrame(bufio.NewReader(&written), nil); err != nil || !bytes.Equal(again, frame) {
			t.Fatalf("%q comes back as %q (%v)", frame, again, err)
		}
	})
}
