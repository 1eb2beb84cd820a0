package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/klamm/klamm"
)

// asClient makes the test binary run main.
const asClient = "FIRST_CLIENT_MAIN"

func TestMain(m *testing.M) {
	if os.Getenv(asClient) != "" {
		main()
		return
	}
	m.Run()
}

var clients = []struct {
	language, file string
	needs          string // the variable that says where its library is
	command        []string
}{
	{"Python", "first_client.py", "KAFKA_PYTHON", []string{os.Getenv("KAFKA_PYTHON"), "first_client.py"}},
	{"Java", "FirstClient.java", "KAFKA_CLASSPATH", []string{"java", "-cp", os.Getenv("KAFKA_CLASSPATH"), "FirstClient.java"}},
	{"Node", "first-client.js", "KAFKA_NODE_PATH", []string{"node", "first-client.js"}},
	{"Go", "main.go", "", []string{os.Args[0]}},
}

func TestEachFirstClientReadsItsGreeting(t *testing.T) {
	for _, c := range clients {
		t.Run(c.language, func(t *testing.T) {
			if c.needs != "" && os.Getenv(c.needs) == "" {
				t.Skipf("%s is not set; interop/run examples installs the client and sets it", c.needs)
			}
			t.Parallel()

			broker, err := klamm.Start(t.Context(), klamm.Options{Topics: []klamm.Topic{{Name: "greetings"}}})
			if err != nil {
				t.Fatal(err)
			}
			defer broker.Close()

			var messages strings.Builder
			client := exec.CommandContext(t.Context(), c.command[0], c.command[1:]...)
			client.Env = append(os.Environ(), asClient+"=1", "KLAMM_BROKERS="+broker.Addr(), "NODE_PATH="+os.Getenv("KAFKA_NODE_PATH"))
			client.Stderr = &messages
			output, err := client.Output()
			if want := "hello from " + c.language + "\n"; err != nil || string(output) != want {
				t.Errorf("got %q and %v, want %q; its messages:\n%s", output, err, want, &messages)
			}
		})
	}
}

func TestThePageShowsTheClientsWhole(t *testing.T) {
	page, err := os.ReadFile("../../docs/start/first-client.md")
	if err != nil {
		t.Fatal(err)
	}

	for _, c := range clients {
		source, err := os.ReadFile(c.file)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(string(page), "\n"+string(source)+"```\n") {
			t.Errorf("docs/start/first-client.md differs from %s", c.file)
		}
	}
}
