package java

import (
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/service/connect/spec"
)

func FuzzOutputHidesSecretsHoweverItIsCut(f *testing.F) {
	f.Add("ERROR\tcom.vendor\tlogin with ", ` failed\n\tat Login\nCaused by: no`, uint8(3))
	f.Add("Exception in thread ", "", uint8(0))
	f.Add("WARN\t\t"+strings.Repeat("x", maxShownBytes-8), "", uint8(200))

	worker, err := spec.ParseWorker(nil, "", nil)
	if err != nil {
		f.Fatal(err)
	}
	secrets := newSecretSet(worker)
	secrets.addConfig(map[string]string{"password": `sesame\n-1`, "key": "sesame\n-2"}, []string{"key"})

	f.Fuzz(func(t *testing.T, before, after string, size uint8) {
		if strings.Contains(before+after, "sesame") {
			t.Skip()
		}

		var logged strings.Builder
		o := &output{log: slog.New(slog.NewTextHandler(&logged, &slog.HandlerOptions{Level: slog.LevelDebug})), secrets: secrets}
		for part := range slices.Chunk([]byte(before+`sesame\n-1 sesame\n-2`+after+"\n"), int(size)+1) {
			_, _ = o.Write(part)
		}

		if shown := logged.String() + o.lastError; strings.Contains(shown, "sesame") {
			t.Errorf("a secret shows in %s", shown)
		}
	})
}

func TestASummaryHasTheRootCause(t *testing.T) {
	trace := "Tolerance exceeded\n\tat A\nCaused by: Conversion failed\n\tat B\nCaused by: No suitable driver\n\tat C"
	if got, want := summarize(trace), "Tolerance exceeded; caused by No suitable driver"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
