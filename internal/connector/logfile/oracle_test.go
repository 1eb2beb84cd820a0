package logfile

import (
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"
)

var seeds = flag.Uint64("logfile.seeds", 25, "how many seeds the oracle tries")

// scenario writes and rotates logs in small steps. Between any two, the task may read, crash or stay away.
type scenario struct {
	*worker
	random    *rand.Rand
	written   map[string][]string
	rotations map[string]int
	away      int // steps until the task runs again
}

func (s *scenario) step() {
	if s.away > 0 {
		s.away--
		return
	}

	switch s.random.IntN(12) {
	case 0:
		s.poll(time.Millisecond)
		s.stop()
	case 1:
		s.stop()
		s.away = s.random.IntN(40)
	case 2:
		s.drain(2 * time.Second)
	case 3, 4, 5, 6:
		s.commit(s.poll(time.Millisecond))
	}
}

// log appends events to a file of a log.
func (s *scenario) log(log, file string) {
	var text strings.Builder
	for range 1 + s.random.IntN(12) {
		n := len(s.written[log])
		event := []string{
			fmt.Sprintf(`{"log":%q,"n":%d}`, log, n),
			fmt.Sprintf("%06d %s %s", n, log, strings.Repeat("x", s.random.IntN(600))),
			fmt.Sprintf("%06d %s failed\njava.io.IOException: no\n\tat a.B.c(B.java:%d)", n, log, n),
		}[s.random.IntN(3)]

		s.written[log] = append(s.written[log], event)
		text.WriteString(event + "\n")
	}
	s.append(file, text.String())
}

// writeSlowly creates a file in three steps.
func (s *scenario) writeSlowly(name, content string) {
	cut := s.random.IntN(len(content) + 1)
	for _, part := range []string{"", content[:cut], content[cut:]} {
		s.append(name, part)
		s.step()
	}
}

func (s *scenario) rotate(log string) {
	for n := s.rotations[log]; n > 0; n-- {
		for _, extension := range []string{"", ".gz"} {
			err := os.Rename(s.path(fmt.Sprint(log, ".", n, extension)), s.path(fmt.Sprint(log, ".", n+1, extension)))
			if !errors.Is(err, fs.ErrNotExist) {
				s.must(err)
			}
		}
		s.step()
	}
	s.rotations[log]++
	rotated := log + ".1"

	if s.random.IntN(2) == 0 {
		s.writeSlowly(rotated, s.read(log))
		s.write(log, "")
	} else {
		s.rename(log, rotated)
		s.step()
		s.write(log, "")
		s.step()
		s.log(log, rotated) // the writer has not opened the new file yet
	}
	s.step()

	if s.random.IntN(2) == 0 {
		s.writeSlowly(rotated+".gz", gzipped(s.read(rotated)))
		s.remove(rotated)
	}
}

func (s *scenario) check() {
	s.drain(3 * time.Second)
	s.stop()
	s.drain(rotationTime + time.Second)

	for log, want := range s.written {
		got := s.events[log]
		for i := range min(len(got), len(want)) {
			if got[i] != want[i] {
				s.t.Fatalf("event %d of %s is %.40q, want %.40q", i, log, got[i], want[i])
			}
		}
		if len(got) != len(want) {
			s.t.Fatalf("%s has %d events, want %d", log, len(got), len(want))
		}
	}

	// A copy that the scenario leaves in the making for long is rightly named.
	s.warnings = slices.DeleteFunc(s.warnings, func(text string) bool {
		return strings.Contains(text, "begins with the same lines") || strings.Contains(text, "unexpected EOF")
	})
	s.expectWarnings()
}

func runScenario(t *testing.T, seed uint64, rounds int, rotate func(s *scenario, log string)) {
	random := rand.New(rand.NewPCG(seed, 0))
	config := []string{fmt.Sprint("batch.size=", 1+random.IntN(30))}

	// The logs are found by their own names, with the rotated ones, or through links.
	path := []string{"*.log", "**/[ab]*", ".links/*.log"}[seed%3]

	run(t, append(config, "path=DIR/"+path), func(w *worker) {
		w.link(".links/a.log", "../a.log")
		w.link(".links/b.log", w.path("b.log"))

		s := &scenario{worker: w, random: random, written: map[string][]string{}, rotations: map[string]int{}}
		for range rounds {
			log := []string{"a.log", "b.log"}[random.IntN(2)]
			s.log(log, log)
			s.step()
			if random.IntN(3) == 0 {
				rotate(s, log)
				s.step()
			}
		}
		s.check()
	})
}

func TestEachEventArrivesOnceAndInOrderThroughRotationsAndCrashes(t *testing.T) {
	count := *seeds
	if testing.Short() {
		count = 4
	}

	for seed := range count {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { runScenario(t, seed, 24, (*scenario).rotate) })
	}
}

func TestEachEventArrivesOnceWithLogrotate(t *testing.T) {
	program, err := exec.LookPath("logrotate")
	if err != nil {
		t.Skip("logrotate is not installed")
	}

	for seed, directives := range []string{
		"create", "nocreate\ncompress", "create\ncompress\ndelaycompress", "copytruncate", "copytruncate\ncompress",
		"create\nextension .log\ncompress",
	} {
		t.Run(directives, func(t *testing.T) {
			runScenario(t, uint64(seed), 24, func(s *scenario, log string) {
				s.write("rotate.conf", fmt.Sprintf("%q {\nrotate 100\n%s\n}\n", s.path(log), directives))
				command := exec.Command(program, "--force", "--state", s.path("rotate.state"), s.path("rotate.conf"))
				if out, err := command.CombinedOutput(); err != nil {
					s.t.Fatalf("%v: %s", err, out)
				}
			})
		})
	}
}
