package released

import (
	"bufio"
	"bytes"
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/cli"
)

var (
	record = flag.String("record", "", "add this release to testdata instead of testing")
	binary = flag.String("klamm", "", "the release's binary, for -record")
	source = flag.String("source", "../../..", "the release's source tree, for -record")
)

// asKlamm in the environment makes the test binary the program itself.
const asKlamm = "RELEASED_TEST_AS_KLAMM"

func TestMain(m *testing.M) {
	if os.Getenv(asKlamm) != "" {
		os.Exit(cli.Process(append([]string{"klamm"}, os.Args[1:]...), os.Stdin, os.Stdout, os.Stderr))
	}
	m.Run()
}

// program runs klamm as a process, so that the same code can examine this version and an older one.
type program struct {
	t      *testing.T
	path   string   // the binary, or "" for this version
	dir    string   // working and home directory
	broker string   // address of the node that start has started
	urls   []string // environment variables with the URLs of its services
	env    []string // further environment variables
	// release has written the directory, if that is a recording.
	release string
}

func newProgram(t *testing.T) *program { return &program{t: t, path: *binary, dir: t.TempDir()} }

func (p *program) command(ctx context.Context, args ...string) *exec.Cmd {
	path := p.path
	if path == "" {
		var err error
		if path, err = os.Executable(); err != nil {
			p.t.Fatal(err)
		}
	}
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Dir = p.dir
	cmd.Env = []string{asKlamm + "=1", "KLAMM_BROKERS=" + p.broker, "SYSTEMROOT=" + os.Getenv("SYSTEMROOT")}
	cmd.Env = append(cmd.Env, p.urls...)
	cmd.Env = append(cmd.Env, p.env...)
	for _, name := range []string{"HOME", "XDG_RUNTIME_DIR", "AppData", "LocalAppData", "TMPDIR"} {
		cmd.Env = append(cmd.Env, name+"="+p.dir)
	}
	return cmd
}

// run returns the standard output of a command. An error includes its standard error.
func (p *program) run(input string, args ...string) (string, error) {
	var out, text bytes.Buffer
	cmd := p.command(p.t.Context(), args...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(input), &out, &text
	if err := cmd.Run(); err != nil {
		return out.String(), fmt.Errorf("klamm %s: %w\n%s", strings.Join(args, " "), err, &text)
	}
	return out.String(), nil
}

// ksql runs statements in ksqlDB's dialect. Every release has the setting, and only some have the flag.
func (p *program) ksql(statements string) {
	p.t.Helper()
	p.output("sql", "SET 'klamm.dialect'='ksql'; "+statements)
}

// output returns the standard output of a command that has to succeed.
func (p *program) output(args ...string) string {
	p.t.Helper()
	out, err := p.run("", append(args, "--timeout=5m")...)
	must(p.t, err)
	return out
}

func (p *program) write(name, text string) {
	if err := os.WriteFile(filepath.Join(p.dir, name), []byte(text), 0o600); err != nil {
		p.t.Fatal(err)
	}
}

// properties keep everything for as long as a recorded directory may be in use.
const properties = `node.id=1
process.roles=broker,controller
listeners=PLAINTEXT://127.0.0.1:0
admin.listener=
log.dirs=data
log.retention.ms=-1
offsets.retention.minutes=2000000000
offsets.topic.num.partitions=2
transaction.state.log.num.partitions=2
share.coordinator.state.topic.num.partitions=2
group.initial.rebalance.delay.ms=0
`

// secured are the properties for ACLs and tokens, which the first release did not have.
const secured = `authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS
delegation.token.secret.key=secret
`

// start runs a node on the directory data until the test ends, or until stop is called with the signal that ends it.
// It adds more to the usual properties.
func (p *program) start(more ...string) (stop func(os.Signal)) {
	p.t.Helper()
	if *record == "0.2" {
		p.write("server.properties", properties)
	} else {
		p.write("server.properties", properties+secured+strings.Join(more, ""))
	}
	cmd := p.command(context.Background(), "server", "--config", "server.properties")
	log, err := cmd.StderrPipe()
	if err != nil {
		p.t.Fatal(err)
	}
	cmd.Stdout = cmd.Stderr
	if err := cmd.Start(); err != nil {
		p.t.Fatal(err)
	}
	drained := make(chan struct{})
	stop = func(signal os.Signal) {
		_ = cmd.Process.Signal(signal)
		<-drained
		_ = cmd.Wait()
	}
	p.t.Cleanup(func() { stop(os.Kill) })
	defer func() {
		go func() {
			defer close(drained)
			_, _ = io.Copy(io.Discard, log)
		}()
	}()
	var said strings.Builder
	for lines := bufio.NewScanner(log); lines.Scan(); {
		if ready := readyLine.FindStringSubmatch(lines.Text()); ready != nil {
			p.broker, p.urls = ready[1], nil
			for _, url := range serviceURL.FindAllStringSubmatch(lines.Text(), -1) {
				p.urls = append(p.urls, urlVariables[url[1]]+"="+url[2])
			}
			return stop
		}
		said.WriteString(lines.Text() + "\n")
	}
	p.t.Fatalf("the node ended before it was ready:\n%s", &said)
	return nil
}

var (
	readyLine    = regexp.MustCompile(`event\W+ready\W.*?((?:127\.0\.0\.1|localhost):\d+)`)
	serviceURL   = regexp.MustCompile(`"(registry|connect|sql)":"(http:[^"]+)"`)
	urlVariables = map[string]string{"registry": "KLAMM_REGISTRY", "connect": "KLAMM_CONNECT", "sql": "KLAMM_SQL_SERVER"}
)
