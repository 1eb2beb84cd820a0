package hostile

import (
	"bytes"
	"reflect"
	"runtime"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/protocol/wire"
)

// Every attack must fail with an error that names a field, and allocate at most 8 times the body plus 64
// KiB.
func TestHostileFramesAreRefusedWithinTheBudget(t *testing.T) {
	frames := Frames()
	refused, parsed := 0, 0
	var worst float64
	for _, f := range frames {
		if f.Body == nil {
			continue
		}
		h, body, err := wire.ReadHeader(f.Bytes[4:])
		if err != nil || h.Key != f.Key || h.Version != f.Version || len(body) != len(f.Body) {
			t.Errorf("%s: the header is good and yet %v", f.Name, err)
			continue
		}
		m := wire.NewRequest(f.Key)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		d := wire.NewDecoder(f.Body)
		m.Decode(&d, f.Version)
		err = d.Err()
		runtime.ReadMemStats(&after)
		spent, limit := after.TotalAlloc-before.TotalAlloc, uint64(8*len(f.Body)+64<<10)
		if spent > limit {
			t.Errorf("%s: %d bytes allocated for a body of %d", f.Name, spent, len(f.Body))
		}
		worst = max(worst, float64(spent)/float64(limit))
		switch {
		case err == nil && !f.Cost:
			t.Errorf("%s: accepted: %x", f.Name, f.Body)
		case err == nil:
			parsed++
		default:
			refused++
			if !strings.HasPrefix(err.Error(), "wire: "+strings.TrimSuffix(f.Name[:strings.IndexByte(f.Name, ' ')], ":")) {
				t.Errorf("%s: the error names no field: %v", f.Name, err)
			}
		}
	}
	t.Logf("%d frames: %d bodies refused, %d that only cost; the dearest took %.0f %% of its limit", len(frames), refused, parsed, 100*worst)
	if refused < 300 {
		t.Errorf("only %d hostile bodies", refused)
	}
}

// Every attack on a header must be refused.
func TestHostileHeadersAreRefused(t *testing.T) {
	n := 0
	for _, f := range Frames() {
		if f.Body != nil || f.Key == 0 && f.Version == 0 && !strings.HasPrefix(f.Name, "Produce") {
			continue
		}
		n++
		if _, _, err := wire.ReadHeader(f.Bytes[4:]); err == nil {
			t.Errorf("%s: accepted", f.Name)
		}
	}
	if n < 50 {
		t.Errorf("only %d headers", n)
	}
}

// Requests must be valid before an attack is added, so that the attack is the reason for refusing them.
func TestFilledRequestsAreAccepted(t *testing.T) {
	for _, api := range wire.APIs() {
		for v := api.Min; v <= api.Max; v++ {
			m := wire.NewRequest(api.Key)
			fill(reflect.ValueOf(m).Elem(), "s")
			d := wire.NewDecoder(m.Append(nil, v))
			m.Decode(&d, v)
			if err := d.Done(); err != nil {
				t.Errorf("%s v%d: %v", api.Name, v, err)
			}
		}
	}
}

// In every field, bytes after the last field must be ignored, and invalid UTF-8 must be read as U+FFFD.
func TestOddRequestsAreReadAsKafkaReadsThem(t *testing.T) {
	const want = "m\uFFFDller"
	for _, f := range Odd() {
		h, body, err := wire.ReadHeader(f.Bytes[4:])
		if err != nil || h.ClientID != want {
			t.Errorf("%s: client id %q, %v", f.Name, h.ClientID, err)
		}
		m, same := wire.NewRequest(f.Key), wire.NewRequest(f.Key)
		d := wire.NewDecoder(body)
		if m.Decode(&d, f.Version); d.Err() != nil {
			t.Errorf("%s: %v", f.Name, d.Err())
			continue
		}
		fill(reflect.ValueOf(same).Elem(), want)
		if got, want := m.Append(nil, f.Version), same.Append(nil, f.Version); !bytes.Equal(got, want) {
			t.Errorf("%s: read as %q, want %q", f.Name, got, want)
		}
	}
}

// The table must be small enough to create and send in a test of a live server.
func TestTableIsSmall(t *testing.T) {
	total := 0
	for _, f := range Frames() {
		total += len(f.Bytes)
	}
	t.Logf("%d frames, %d KiB", len(Frames()), total>>10)
	if total > 64<<20 {
		t.Errorf("the table has %d bytes", total)
	}
}
