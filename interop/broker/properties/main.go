// Properties compares Klamm's reader of properties files with java.util.Properties, on seeded random files.
package main

import (
	"bytes"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"

	"github.com/klamm/klamm/internal/foundation/properties"
)

func main() {
	count := flag.Int("files", 10_000, "number of files")
	seed := flag.Uint64("seed", 1, "seed of the random files")
	program := flag.String("java", "interop/broker/properties/Load.java", "the Java program")
	flag.Parse()

	random := rand.New(rand.NewPCG(*seed, 0))
	files := make([][]byte, *count)
	var input bytes.Buffer
	for i := range files {
		files[i] = randomFile(random)
		fmt.Fprintf(&input, "%x\n", files[i])
	}
	java := exec.Command("java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", *program)
	java.Stdin, java.Stderr = &input, os.Stderr
	output, err := java.Output()
	answers := strings.Split(strings.TrimSuffix(string(output), "\n"), "\n")
	if err != nil || len(answers) != len(files) {
		log.Fatalf("java has read %d of %d files: %v", len(answers), len(files), err)
	}

	differences, refused := 0, 0
	for i, file := range files {
		if answers[i] == "error" {
			refused++
		}
		if got := entries(file); got != answers[i] {
			if differences++; differences <= 10 {
				fmt.Printf("FAIL file %d of seed %d, %q: Klamm reads %s, and Java %s\n", i, *seed, file, got, answers[i])
			}
		}
	}
	if differences > 0 {
		log.Fatalf("%d of %d files differ", differences, len(files))
	}
	fmt.Printf("ok %d files of seed %d are read as java.util.Properties reads them; both refuse %d\n", len(files), *seed, refused)
}

// entries returns what Load.java prints for a file.
func entries(file []byte) string {
	f, err := properties.Parse("file", file)
	if err != nil {
		return "error"
	}
	var b strings.Builder
	for _, e := range f.Entries {
		fmt.Fprintf(&b, "%x=%x ", e.Key, e.Value)
	}
	return b.String()
}

// randomFile joins pieces that mean something to the format. It writes no byte order mark and no UTF-16, which Java does not recognize.
func randomFile(r *rand.Rand) (file []byte) {
	pieces := [][]string{
		{"a", "key", "log.dirs", "7200", "t", "n", "0041", "'", `"`, "${x}"},
		{"=", ":", " ", "\t", "\f", " = "},
		{"\n", "\r\n", "\r", "\n\n"},
		{"\\\n", "\\\r\n", "\\\r", `\`, `\\`},
		{"#", "!", "\v", "\u00a0", "\u2028", "\u0085", "ä", "日", "😀"},
		{`\t`, `\n`, `\r`, `\f`, `\b`, `\w`, `\ `, `\=`, `\u0041`, `\u00E4`, `\u000a`, `\u005c`, `\uD83D\uDE00`, `\ud83d`, `\ude00`},
	}
	if r.IntN(5) == 0 {
		pieces = append(pieces, []string{"\xe4", "\xa0", "\xc3"})
	}
	if r.IntN(10) == 0 {
		pieces = append(pieces, []string{`\u`, `\u00`, "u", "41", "+", "_"})
	}
	for range r.IntN(1 << (1 + r.IntN(7))) {
		kind := pieces[r.IntN(len(pieces))]
		file = append(file, kind[r.IntN(len(kind))]...)
	}
	return file
}
