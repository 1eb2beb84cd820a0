package cli

import (
	"bytes"
	"cmp"
	"context"
	"flag"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/cli/transcript"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/testing/race"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

// updatePages makes TestPagesAreTrue write the output of the commands into the pages instead of comparing it.
var updatePages = flag.Bool("update.pages", false, "write what the commands of the pages print into them")

// firstGuides are the pages that a newcomer follows one after another, with one klamm dev and in one directory.
var firstGuides = []string{
	"README.md",
	"docs/start/getting-started.md",
	"docs/start/connect-to-a-cluster.md",
	"docs/build/produce-and-consume.md",
	"docs/build/topics.md",
	"docs/build/groups.md",
	"docs/build/script-with-klamm.md",
	"docs/build/share-groups.md",
	"docs/build/job-queue.md",
	"docs/build/use-http.md",
	"docs/build/schemas.md",
	"docs/build/sql.md",
}

// The pages whose broker has a store.
const (
	tieredPage = "docs/operate/tiered-storage.md"
	backupPage = "docs/operate/backup.md"
)

// moduleRoot is the folder that the paths of pages start from.
const moduleRoot = "../.."

// page runs the commands of a page in a directory, against a broker.
type page struct {
	t    *testing.T
	path string
	dir  string
	addr string // of the broker, for localhost:9092
	node string // of its admin listener, for localhost:9644
	rest string // of its REST proxy, for localhost:8082
	twin string // of a second broker with the same store, for localhost:19092; empty unless the page uses it

	again int // how often commands with --timeout were repeated

	ports []string // of the cluster that the page runs with klamm local, for 9092, 9093 and 9094
	local bool     // it runs now, and the commands use it
}

// TestPagesAreTrue runs the blocks in README.md and docs/*/*.md that are marked with "tour", in order:
//
//	sh tour         a script. The next block, "text tour", is its standard output. A third word names a program;
//	                without that program, the script is skipped.
//	console tour    commands after "$ ", with their output on both streams. A line of three dots matches any number of
//	                lines, and ^C interrupts the command.
//	LANG tour FILE  a file for the commands after it.
//
// Times, ids, rates and the like may differ. An exit code other than 0 is an error unless the
// console shows an error, or the block's last word is "fails".
//
// The commands run as printed, in a clean environment. The test only substitutes free ports for the usual ones, and
// gives commands that wait more time. The first guides share a broker, and every other page has its own.
func TestPagesAreTrue(t *testing.T) {
	if race.Enabled {
		t.Skip("a process for each command, which the race detector slows tenfold; each noun's own tests run in this one")
	}
	if _, err := exec.LookPath("sh"); err != nil {
		t.Skip("no shell here")
	}

	t.Run("first guides", func(t *testing.T) {
		t.Parallel()

		shared := startPage(t, firstGuides[0])
		for _, path := range firstGuides {
			t.Run(filepath.Base(path), func(t *testing.T) {
				p := *shared
				p.t = t
				p.path = path
				p.run()
				p.checkCleanedUp()
			})
		}
	})

	paths, err := fs.Glob(os.DirFS(moduleRoot), "docs/*/*.md")
	if err != nil {
		t.Fatal(err)
	}
	paths = slices.DeleteFunc(paths, func(path string) bool {
		return slices.Contains(firstGuides, path) || !strings.Contains(readPage(t, path), " tour")
	})
	if len(paths) < 10 {
		t.Errorf("%d other pages have parts of the tour; were they marked?", len(paths))
	}

	for _, path := range paths {
		t.Run(filepath.Base(path), func(t *testing.T) {
			t.Parallel()
			startPage(t, path).run()
		})
	}
}

func readPage(t *testing.T, path string) string {
	t.Helper()

	text, err := os.ReadFile(filepath.Join(moduleRoot, path))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// startPage starts klamm dev in a new directory, in the way that the page at path tells its readers to.
func startPage(t *testing.T, path string) *page {
	t.Helper()

	free := freePorts(t, 6)
	p := &page{
		t:     t,
		path:  path,
		dir:   t.TempDir(),
		ports: free[:3],
		node:  net.JoinHostPort("127.0.0.1", free[3]),
		rest:  net.JoinHostPort("127.0.0.1", free[4]),
	}

	dev := func(data string, args ...string) string {
		// Commands find the node's services and credentials through their HOME.
		env := func(name string) string { return map[string]string{"HOME": p.dir}[name] }
		return runDev(t, env, append(args, "--data-dir", filepath.Join(p.dir, data))...)
	}

	args := []string{"--override", "admin.listener=" + p.node}
	switch path {
	case firstGuides[0]:
		args = append(args,
			"--override", "klamm.rest.listeners=http://"+p.rest,
			"--override", "klamm.registry.listeners=http://127.0.0.1:"+free[5])
	case "docs/operate/acls.md":
		args = append(args,
			"--override", "authorizer.class.name="+acl.StandardAuthorizer,
			"--override", "super.users=User:ANONYMOUS")
	case "docs/operate/secure.md":
		args = append(args, "--secure="+filepath.Join(p.dir, "klamm-secure"))
	case "docs/operate/erase.md":
		args = append(args, "--tier", filepath.Join(p.dir, "klamm-tier"))
	case tieredPage, backupPage:
		args = []string{
			"--tier", filepath.Join(p.dir, "klamm-tier"),
			"--override", "admin.listener=",
			"--override", "klamm.services=",
		}
	}

	if path == backupPage {
		p.twin = dev("drill", args...)
	}

	p.addr = dev("klamm-data", args...)
	if path == "docs/operate/watch-it.md" {
		p.awaitServices()
	}
	return p
}

// awaitServices waits for the first health check of each service, whatever its result. A node is ready before those end.
func (p *page) awaitServices() {
	testcluster.Until(p.t, "the services have started", func(context.Context) bool {
		return !strings.Contains(shell(p.t, p.dir, p.addr, "klamm cluster health -o json || true"), string(service.Starting))
	})
}

// checkCleanedUp fails if the page has left a topic or a group, except those of Klamm's services. So no later guide
// relies on one, and readers can skip guides.
func (p *page) checkCleanedUp() {
	left := strings.Fields(shell(p.t, p.dir, p.addr, "klamm topic list -o name; klamm group list -o name"))
	left = slices.DeleteFunc(left, func(name string) bool {
		return strings.HasPrefix(name, "_") || strings.HasPrefix(name, "klamm-")
	})
	if len(left) > 0 {
		p.t.Errorf("%s does not delete %q", p.path, left)
	}
}

// ports reserves ports for nodes in other processes, which cannot listen on port 0. They are below the range from which systems assign ports.
var ports struct {
	mu   sync.Mutex
	lock net.Listener // on the port before the first one, so that no other process takes the same ports
	used int
}

// freePorts returns n ports in a row that nobody else gets.
func freePorts(t testing.TB, n int) []string {
	t.Helper()
	const room = 9644 - 9092 // klamm local uses each port, and the one that far above it
	ports.mu.Lock()
	defer ports.mu.Unlock()
	for first := 10000; ports.lock == nil; first += 2 * room {
		if first > 30000 {
			t.Fatal("other processes have all ports")
		}
		ports.lock, _ = net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(first)))
	}
	var got []string
	for first := ports.lock.Addr().(*net.TCPAddr).Port + 1; len(got) < n; ports.used++ {
		if ports.used%(room-1) == 0 {
			got = nil // they begin again
		}
		port := strconv.Itoa(first + ports.used%(room-1))
		l, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", port))
		if err != nil {
			got = nil
			continue
		}
		_ = l.Close()
		got = append(got, port)
	}
	return got
}

// brokers returns the default broker for the page's commands. In a cluster that is node 2, which no page kills.
func (p *page) brokers() string {
	if p.local {
		return "localhost:" + p.ports[1]
	}
	return p.addr
}

// run runs the marked blocks of a page.
func (p *page) run() {
	defer func() { // a failed page can leave its cluster
		if p.local {
			shell(p.t, p.dir, p.brokers(), "klamm local down --delete")
		}
	}()

	text := readPage(p.t, p.path)
	blocks := transcript.Blocks(text)
	updated := strings.Split(text, "\n")
	shift := 0
	for i, b := range blocks {
		words := strings.Fields(b.Info)
		if len(words) < 2 || words[1] != "tour" {
			continue
		}
		third := ""
		if len(words) > 2 {
			third = words[2]
		}
		switch words[0] {
		case "text":
		case "sh":
			if third != "" {
				if _, err := exec.LookPath(third); err != nil {
					p.t.Logf("no %s here; this part is left out", third)
					continue
				}
			}
			got := shell(p.t, p.dir, p.brokers(), p.here(b.Text))
			if i+1 < len(blocks) && blocks[i+1].Info == "text tour" && !transcript.Match(blocks[i+1].Text, p.there(got)) {
				p.t.Errorf("%s:%d\n%s\nprints:\n%s\nand the page says:\n%s", p.path, b.Line, b.Text, got, blocks[i+1].Text)
			}
		case "console":
			cs := transcript.Commands(b.Text)
			var now strings.Builder
			for i := range cs {
				if p.path == tieredPage {
					awaitUploads(p.t, p.addr)
				}
				cs[i].Want = p.console(b.Line, cs[i], third == "fails")
				now.WriteString(cs[i].String())
			}
			lines := strings.Split(strings.TrimSuffix(now.String(), "\n"), "\n")
			old := strings.Count(b.Text, "\n")
			at := b.Line + shift
			updated = append(updated[:at:at], append(lines, updated[at+old:]...)...)
			shift += len(lines) - old
		default:
			if err := os.WriteFile(filepath.Join(p.dir, third), []byte(p.here(b.Text)), 0o644); err != nil {
				p.t.Fatal(err)
			}
		}
	}
	if now := strings.Join(updated, "\n"); *updatePages && now != text {
		if err := os.WriteFile(filepath.Join(moduleRoot, p.path), []byte(now), 0o644); err != nil {
			p.t.Fatal(err)
		}
	}
}

// here replaces the addresses and the directory in a page with those of the test.
func (p *page) here(text string) string {
	text = strings.ReplaceAll(text, "localhost:8082", p.rest)
	if p.twin != "" {
		text = strings.ReplaceAll(text, "localhost:19092", p.twin)
	}
	return strings.NewReplacer("localhost:9092", p.addr, "localhost:9644", p.node).Replace(text)
}

// there is the reverse of here.
func (p *page) there(text string) string {
	text = strings.ReplaceAll(text, p.rest, "localhost:8082")
	host, port, _ := net.SplitHostPort(p.addr)
	_, admin, _ := net.SplitHostPort(p.node)
	text = strings.NewReplacer(p.addr, "localhost:9092", p.node, "localhost:9644", p.dir+"/", "", p.dir, ".").Replace(text)
	admin0 := 9643 // the nodes of klamm local take the admin ports that are free
	text = regexp.MustCompile(`http://127\.0\.0\.1:\d+/metrics$|http://127\.0\.0\.1:\d+/metrics\n`).ReplaceAllStringFunc(text, func(string) string {
		admin0++
		return fmt.Sprintf("http://127.0.0.1:%d/metrics\n", admin0)
	})
	// In a table, host and port are in separate columns.
	usual := map[string]string{port: "9092", admin: "9644", p.ports[0]: "9092", p.ports[1]: "9093", p.ports[2]: "9094"}
	text = regexp.MustCompile(`\b\d{4,5}\b`).ReplaceAllStringFunc(text, func(n string) string { return cmp.Or(usual[n], n) })
	return strings.ReplaceAll(text, host+" ", "localhost ")
}

// console runs a command and returns its output, or the expected output if the two match.
func (p *page) console(line int, c transcript.Command, fails bool) string {
	before, after, interrupt := strings.Cut("\n"+c.Want, "\n^C\n")
	script := p.here(c.Line)
	switch {
	case strings.HasPrefix(script, "klamm local up -n 3"):
		script += " --timeout 2m --port " + p.ports[0]
		p.local = true
	case script == "klamm local up", script == "klamm cluster health --wait", strings.HasPrefix(script, "klamm local kill"):
		script += " --timeout 2m"
	case strings.HasPrefix(script, "klamm local down"):
		p.local = false
	}
	if interrupt {
		script = "exec " + script
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", "-u", "-c", script)
	cmd.Dir = p.dir
	cmd.Env = shellEnv(p.t, p.dir, p.brokers())
	cmd.WaitDelay = time.Second
	out := &growing{}
	cmd.Stdout, cmd.Stderr = out, out
	if err := cmd.Start(); err != nil {
		p.t.Fatal(err)
	}
	printed := ""
	if interrupt {
		out.wait(ctx, func(got string) bool { return transcript.Begins(before, p.there(got)) })
		printed = strings.TrimPrefix(before, "\n") + "\n^C\n"
		_ = cmd.Process.Signal(os.Interrupt)
	}
	err := cmd.Wait()
	got := p.there(out.text())
	want := c.Want
	if interrupt {
		want = strings.TrimPrefix(before+"\n"+after, "\n")
	}
	failed := err != nil && !fails && !strings.Contains(got, "error K") && !interrupt
	if transcript.Match(want, got) && !failed {
		return c.Want
	}
	if *updatePages && !failed {
		if interrupt {
			return printed + got
		}
		return got
	}
	if strings.Contains(c.Line, " --timeout ") && p.again < 20 { // a busy machine may need longer
		p.again++
		return p.console(line, c, fails)
	}
	p.t.Errorf("%s:%d\n$ %s\nended with %v and prints:\n%s\nand the page says:\n%s", p.path, line, c.Line, err, got, c.Want)
	return c.Want
}

// growing is the output of a running command so far.
type growing struct {
	mu   sync.Mutex
	b    bytes.Buffer
	more chan struct{} // closed by the next write
}

// Write appends b.
func (g *growing) Write(b []byte) (int, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.more != nil {
		close(g.more)
		g.more = nil
	}
	return g.b.Write(b)
}

// text returns the whole output.
func (g *growing) text() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.b.String()
}

// wait waits until the output is as expected, or until ctx ends.
func (g *growing) wait(ctx context.Context, enough func(string) bool) {
	for {
		g.mu.Lock()
		got := g.b.String()
		if g.more == nil {
			g.more = make(chan struct{})
		}
		more := g.more
		g.mu.Unlock()
		if enough(got) {
			return
		}
		select {
		case <-more:
		case <-ctx.Done():
			return
		}
	}
}

// shellEnv returns the environment for scripts in dir. It inherits only the PATH, with a klamm whose
// default broker is addr.
func shellEnv(t *testing.T, dir, addr string) []string {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	bin := filepath.Join(dir, ".bin")
	if err := os.MkdirAll(bin, 0o755); err != nil {
		t.Fatal(err)
	}
	wrapper := filepath.Join(bin, "klamm")
	if _, err := os.Stat(wrapper); err != nil {
		if err := os.WriteFile(wrapper, fmt.Appendf(nil, "#!/bin/sh\nexec '%s' \"$@\"\n", self), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	return []string{"PATH=" + bin + ":" + os.Getenv("PATH"), "HOME=" + dir, "LC_ALL=C", "TZ=UTC", asKlamm + "=" + addr}
}
