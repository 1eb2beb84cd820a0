package logging

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestWhatClientsDoOverAndOverIsOneLineAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		log := New(slog.NewTextHandler(&out, nil), "api").Logger("api")
		lines := func(text string) int { return strings.Count(out.String(), text) }
		for i := range 50 { // 20 a second each for two and a half seconds
			for _, topic := range []string{"a", "b"} {
				log.With("topic", topic).Error("damaged", "err", fmt.Errorf("at byte %d", 7), "remote", fmt.Sprint("10.0.0.1:", 40000+i))
			}
			log.Info("state changed")
			time.Sleep(50 * time.Millisecond)
		}
		if a, b, info := lines("topic=a"), lines("topic=b"), lines("state changed"); a != 1 || b != 1 || info != 50 {
			t.Errorf("%d and %d lines about two topics, want 1 each, and %d about a state, want 50", a, b, info)
		}
		time.Sleep(repeatAfter)
		log.With("topic", "a").Error("damaged", "err", fmt.Errorf("at byte %d", 7), "remote", "10.0.0.1:9")
		if lines("topic=a") != 2 || lines("repeated=49") != 1 {
			t.Errorf("a minute later the log is\n%s", out.String())
		}
		for i := range 3 * mostSaid {
			log.Warn("different", "i", i)
		}
		if n := lines("different"); n != 3*mostSaid {
			t.Errorf("%d of %d different lines are there", n, 3*mostSaid)
		}
	})
}

// A client that is refused for ever new names does not fill the disk, and does not hide what happens to others.
func TestWhatOneClientCausesIsLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		log := New(slog.NewTextHandler(&out, nil), "audit").Logger("audit")
		refuse := func(who string, port, i int) {
			log.Warn("refused", "principal", who, "remote", fmt.Sprint("10.0.0.1:", port), "name", fmt.Sprint("topic", i))
		}
		for i := range 10 * mostSaid {
			refuse("User:mallory", i, i)
		}
		refuse("User:alice", 1, 1)
		if m, a := strings.Count(out.String(), "mallory"), strings.Count(out.String(), "alice"); m != mostOfOne || a != 1 {
			t.Errorf("%d lines about one user, want %d, and %d about another", m, mostOfOne, a)
		}
		time.Sleep(repeatAfter)
		refuse("User:mallory", 1, -1)
		if want := fmt.Sprint("omitted=", 10*mostSaid-mostOfOne); !strings.Contains(out.String(), want) {
			t.Errorf("the last line does not say %s", want)
		}
	})
}
