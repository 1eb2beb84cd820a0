//go:build unix

package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// javaTransform are the keys that send a connector to Java.
const javaTransform = `"transforms": "same", "transforms.same.type": "example.Same"`

func (s *suite) javaTests() []test {
	return []test{
		{"java-take-over", true, s.takeOverBothKinds},
		{"java-operate", true, s.operate},
		{"java-standalone", true, s.standalone},
		{"java-guilty", true, s.guilty},
		{"java-rival", true, s.rival},
		{"java-plugins-one-node", true, func(ctx context.Context) error { return s.realPlugins(ctx, 1) }},
		{"java-plugins-two-nodes", true, func(ctx context.Context) error { return s.realPlugins(ctx, 2) }},
	}
}

// javaKeys returns the keys of a worker that has the plugins in one of the suite's directories.
func (s *suite) javaKeys(home string) []string {
	return []string{
		"plugin.path=" + filepath.Join(s.plugins, "plugin-path"),
		"plugin.discovery=",
		"klamm.connect.plugins.dir=" + filepath.Join(s.plugins, home),
		"klamm.connect.java.options=-Xmx384m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC",
	}
}

// takeOverBothKinds has Java's worker, Klamm's and Java's again continue a pipeline that needs a plugin, and one that does not.
func (s *suite) takeOverBothKinds(ctx context.Context) error {
	builtIn, plugged := s.newPipeline("built-in"), s.newPipeline("plugged")
	plugged.more = "," + javaTransform

	for turn, kind := range []string{java, klamm, java} {
		keys := append(s.javaKeys("bare"), "plugin.discovery=service_load")
		w, err := s.startWorker(ctx, kind, s.prefix+"both", 0, keys...)
		if err != nil {
			return err
		}

		for _, p := range []*pipeline{builtIn, plugged} {
			if turn == 0 && err == nil {
				err = p.create(ctx, w, 2000)
			}
			if err == nil {
				err = p.advance(ctx, w)
			}
		}
		if err == nil && kind == klamm {
			err = w.checkRuntimes(ctx, builtIn.name, plugged.name)
		}

		w.Stop()
		if err := errors.Join(err, w.awaitNoJVM(ctx)); err != nil {
			return fmt.Errorf("turn %d, %s: %w", turn+1, kind, err)
		}
	}

	return nil
}

// advance copies more lines, and requires each line once in the topic and in the sink's file.
func (p *pipeline) advance(ctx context.Context, w *worker) error {
	if err := errors.Join(p.grow(500), p.checkTopic(ctx)); err != nil {
		return err
	}
	if _, err := w.await(ctx, "GET /connectors/"+p.name+"/offsets", fmt.Sprintf(`"position":%d`, p.bytes)); err != nil {
		return err
	}

	repeated, err := p.copied(ctx)
	if repeated > 0 {
		return fmt.Errorf("the sink repeated %d lines", repeated)
	}
	return err
}

func (w *worker) checkRuntimes(ctx context.Context, builtIn, plugged string) error {
	if status, err := w.call(ctx, "GET /connectors/"+builtIn+"/status"); err != nil || strings.Contains(status, `"runtime"`) {
		return errors.Join(err, fmt.Errorf("%s should not run in Java: %s", builtIn, status))
	}

	return errors.Join(
		w.script(ctx, "GET /connectors/"+plugged+"/status", `"runtime":"java" && example.Same && "id":0,"state":"RUNNING"`),
		w.checkPortIsClosed(ctx),
		w.checkLog(`"level":"(warn|error|WARN|ERROR)"|level=(WARN|ERROR)`),
	)
}

// operate does to a connector in Java what operators do, and moves it to Klamm and back.
func (s *suite) operate(ctx context.Context) error {
	p := s.newPipeline("operate")
	p.more = "," + javaTransform

	var workers []*worker
	for number := range 2 {
		w, err := s.startWorker(ctx, klamm, p.name, number, s.javaKeys("bare")...)
		if err != nil {
			return err
		}
		defer w.Kill()
		workers = append(workers, w)
	}
	if err := p.create(ctx, workers[0], 2000); err != nil {
		return err
	}

	source, sink := " /connectors/"+p.name, " /connectors/"+p.name+"-sink"
	const runs = `"id":0,"state":"RUNNING"`
	for i, script := range [][]string{
		{"GET" + source + "/topics", `["` + p.name + `"]`, "GET" + source + "/tasks", "FileStreamSourceTask"},
		{"PUT" + sink + "/pause", "202", "GET" + sink + "/tasks/0/status", "PAUSED", "PUT" + sink + "/resume", "202"},
		{"POST" + source + "/tasks/0/restart", "204", "POST" + sink + "/restart?includeTasks=true", "202"},
		{"PATCH" + source + `/config {"transforms": null}`, "200 ", "PATCH" + sink + `/config {"transforms": null}`, "200 "},
		{"PATCH" + source + `/config {"transforms": "same"}`, "200 ", "PATCH" + sink + `/config {"transforms": "same"}`, "200 "},
		{"GET" + source + "/status", runs + " && java", "GET" + sink + "/status", runs + " && java"},
	} {
		w := workers[i%2]
		if err := errors.Join(p.grow(500), w.script(ctx, script...)); err != nil {
			return err
		}
		if err := p.advance(ctx, w); err != nil {
			return fmt.Errorf("after %s: %w", script[0], err)
		}
	}

	err := workers[1].script(ctx,
		"PUT"+sink+"/stop", "204",
		"DELETE"+sink+"/offsets", "200 ",
		"PATCH"+sink+`/config {"transforms.same.pin": "open-sesame"}`, `"transforms.same.pin":"[hidden]"`,
		"PUT"+sink+"/resume", "202",
		"GET"+sink+"/tasks/0/status", "FAILED && the pin [hidden] is wrong",
		"GET"+sink+"/tasks", `"transforms.same.pin":"[hidden]"`,
		"DELETE"+sink, "204",
		"DELETE"+source, "204",
	)
	for _, w := range workers {
		err = errors.Join(err, w.checkLog("open-sesame"), w.awaitNoJVM(ctx))
	}
	return err
}

// standalone runs a source in Java with its offsets in a file, then in Klamm, and then in Java again.
func (s *suite) standalone(ctx context.Context) error {
	p := s.newPipeline("standalone")
	file := filepath.Join(s.dir, p.name+".json")
	keys := append(s.javaKeys("bare"), "offset.storage.file.filename="+file+".offsets")

	for _, more := range []string{"," + javaTransform, "", "," + javaTransform} {
		w, err := s.newWorker(klamm, p.name, 0, keys...)
		if err != nil {
			return err
		}
		w.Args[2] = "run"
		w.Args = append(w.Args, file)

		config := fmt.Appendf(nil, `{"name": %q, "topic": %[1]q, "connector.class": "FileStreamSource", "file": %q %s}`,
			p.name, p.in, more)
		if err := errors.Join(os.WriteFile(file, config, 0o600), p.grow(500), w.Start()); err != nil {
			return err
		}

		err = p.checkTopic(ctx)
		w.Stop()
		if err := errors.Join(err, w.awaitNoJVM(ctx)); err != nil {
			return err
		}
	}

	return nil
}

// rival starts Klamm's worker with the topics of Java's and another group, first after it and then before it.
func (s *suite) rival(ctx context.Context) error {
	p := s.newPipeline("rival")
	theirs, err := s.startWorker(ctx, java, p.name, 0)
	if err != nil {
		return err
	}
	defer theirs.Kill()
	if err := p.create(ctx, theirs, 2000); err != nil {
		return err
	}

	ours, err := s.newWorker(klamm, p.name, 1, "group.id="+p.name+"-other")
	if err != nil {
		return err
	}
	refusal := "group " + p.name + " runs the connectors of " + p.name + "-config"
	if err := ours.checkRefused(ctx, refusal); err != nil {
		return err
	}

	theirs.Stop()
	defer ours.Kill()
	if err := errors.Join(ours.Start(), p.advance(ctx, ours)); err != nil {
		return err
	}

	if err := errors.Join(theirs.Start(), ours.script(ctx, "GET /health", "503 && "+refusal)); err != nil {
		return err
	}

	theirs.Stop()
	return ours.script(ctx, "GET /health", `"healthy"`)
}

// script awaits the answers to some requests, one after the other.
func (w *worker) script(ctx context.Context, requestsAndAnswers ...string) error {
	for i := 0; i < len(requestsAndAnswers); i += 2 {
		if _, err := w.await(ctx, requestsAndAnswers[i], requestsAndAnswers[i+1]); err != nil {
			return err
		}
	}

	return nil
}

// checkLog fails if a line of the worker's log matches a pattern.
func (w *worker) checkLog(forbidden string) error {
	log, err := os.ReadFile(w.Log)
	if line := regexp.MustCompile(".*(" + forbidden + ").*").Find(log); line != nil {
		return fmt.Errorf("%s has: %.500s", w.Log, line)
	}

	return err
}

// jvm is a JVM that a worker has started.
type jvm struct {
	pid     int
	address string
}

var jvmStarted = regexp.MustCompile(`connect_java_started.*pid\W+(\d+).*worker\W+([\d.:]+)`)

// jvms returns the JVMs in the worker's log that still run.
func (w *worker) jvms() (running []jvm) {
	log, _ := os.ReadFile(w.Log) // without one, it has started none
	for _, match := range jvmStarted.FindAllStringSubmatch(string(log), -1) {
		// A process that has ended, but that nobody has waited for, has no arguments.
		arguments, _ := exec.Command("ps", "-ww", "-o", "args=", "-p", match[1]).Output()
		if strings.Contains(string(arguments), ".klamm-java-") {
			pid, _ := strconv.Atoi(match[1])
			running = append(running, jvm{pid, match[2]})
		}
	}

	return running
}

func (w *worker) awaitJVMs(ctx context.Context, count int) (running []jvm, err error) {
	err = launcher.Retry(ctx, func() error {
		if running = w.jvms(); len(running) != count {
			time.Sleep(200 * time.Millisecond)
			return fmt.Errorf("%s has the JVMs %v, want %d", w.Log, running, count)
		}
		return nil
	})

	return running, err
}

func (w *worker) awaitNoJVM(ctx context.Context) error {
	_, err := w.awaitJVMs(ctx, 0)
	return err
}

func (w *worker) killJVM(ctx context.Context) error {
	running, err := w.awaitJVMs(ctx, 1)
	if err != nil {
		return err
	}

	return syscall.Kill(running[0].pid, syscall.SIGKILL)
}

// checkPortIsClosed asks the worker's JVM for its connectors, without a certificate.
func (w *worker) checkPortIsClosed(ctx context.Context) error {
	running, err := w.awaitJVMs(ctx, 1)
	if err != nil {
		return err
	}

	stranger := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	for _, scheme := range []string{"http", "https"} {
		response, err := stranger.Get(scheme + "://" + running[0].address + "/connectors")
		if err == nil {
			response.Body.Close()
			return fmt.Errorf("the JVM answers a stranger by %s with %s", scheme, response.Status)
		}
		if errors.Is(err, syscall.ECONNREFUSED) {
			return err
		}
	}

	return nil
}
