package java

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/testing/mutate"
)

func TestTheOutputSaysWhatEndsAJVM(t *testing.T) {
	const (
		direct = "java.lang.OutOfMemoryError: Cannot reserve 9 bytes of direct buffer memory"
		worker = "\t" + workerLogger + "\t"
	)
	failed := func(name, exception string) string {
		return "ERROR\torg.apache.kafka.connect.runtime.WorkerTask\t[" + name + "|task-0] " +
			"WorkerSinkTask{id=" + name + "-0} Task threw an uncaught and unrecoverable exception. " +
			"Task is being killed and will not recover until manually restarted" + exception + "\n"
	}

	for output, want := range map[string]string{
		"INFO" + worker + "[a-1|task-10] Creating task a-1-10":              "ran a-1",
		"INFO" + worker + "[b c|worker] Creating connector b c of type x.Y": "ran b c",
		"ERROR" + worker + "[a|task-0] Graceful stop of task a-0 failed.":   "hint a",

		failed("a", " "+direct+`\n	at A`):                                      "hint a",
		failed("a", ` ConnectException: Exiting\n	at A\nCaused by: `+direct):   "hint a",
		failed("a", "\nConnectException: Exiting\n\tat A\nCaused by: "+direct): "hint a",
		failed("a", " "+direct) + failed("a", " "+direct):                      "hint a",
		failed("a", " "+direct) + failed("b", "\n"+direct):                     "hint a damaged",

		`Exception in thread "pool-1" ` + direct:                                                              "damaged",
		`Exception: java.lang.OutOfMemoryError thrown from the UncaughtExceptionHandler in thread "x"`:        "damaged",
		"ERROR\torg.apache.kafka.common.utils.KafkaThread\tUncaught exception in thread 'p': " + direct:       "damaged",
		"ERROR\torg.apache.kafka.connect.util.KafkaBasedLog\tUnexpected exception in Thread[x]\n" + direct:    "damaged",
		"ERROR\torg.apache.kafka.connect.H\tUncaught exception in herder work thread, exiting: \n" + direct:   "damaged",
		"ERROR\torg.apache.kafka.connect.H\tUncaught exception in herder work thread, exiting: Authorization": "external",
		"#  SIGSEGV (0xb) at pc=0x7f (sent by kill), pid=1, tid=1":                                            "external",

		// These only quote another system.
		failed("a", " ConnectException: the server says "+direct):                                             "",
		"ERROR\tcom.vendor.Client\tUncaught exception in thread of the server: " + direct:                     "",
		"ERROR\torg.apache.kafka.connect.runtime.WorkerSinkTask\tRetriableException from SinkTask: " + direct: "",
	} {
		var e evidence
		for line := range strings.SplitSeq(output, "\n") {
			e.note(strings.TrimRight(line, " "))
		}

		var got []string
		if ran, _ := e.jobs(); len(ran) > 0 {
			got = append(got, "ran", strings.Join(slices.Sorted(maps.Keys(ran)), ","))
		}
		if e.hint() != "" {
			got = append(got, "hint", e.hint())
		}
		if _, _, isDamaged := e.memory(); isDamaged {
			got = append(got, "damaged")
		}
		if _, isExternal := e.ending(); isExternal {
			got = append(got, "external")
		}

		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %q, want %q", output, got, want)
		}
	}
}

func TestOnlyTheJVMsOwnReportOfMemoryIsToBeRemoved(t *testing.T) {
	path := filepath.Join(t.TempDir(), "hs_err_pid7.log")
	report := "#\nCurrent thread (0x7f):  JavaThread \"task-thread-a-1-0\" [_thread_in_vm, id=9]\n"
	if err := os.WriteFile(path, []byte(report), 0o600); err != nil {
		t.Fatal(err)
	}

	for _, test := range []struct {
		first string
		pid   int
		want  string
	}{
		{"Aborting due to java.lang.OutOfMemoryError: Metaspace", 7, "a-1 true"},
		{"Aborting due to java.lang.OutOfMemoryError: Metaspace", 8, " false"},
		{"#  SIGSEGV (0xb) at pc=0x7f, pid=7, tid=9", 7, "a-1 false"},
	} {
		var e evidence
		e.note(test.first)
		e.note("# " + path)

		remove := e.readReport(test.pid) == path
		if got := fmt.Sprintf("%s %t", e.hint(), remove); got != test.want {
			t.Errorf("%s, process %d: got %q, want %q", test.first, test.pid, got, test.want)
		}
	}
}

func FuzzOnlyAConnectorThatTheOutputNamesIsSuspected(f *testing.F) {
	mutate.Add(f, 100, "ERROR\t"+workerLogger+"\t[a|task-0] Graceful stop of task a-0 failed.")
	mutate.Add(f, 100, "ERROR\torg.apache.kafka.T\tTask{id=a-0} Task threw an uncaught and unrecoverable exception, restarted\n"+
		outOfMemory+": heap\n#  SIGSEGV (0xb)\n# /hs_err_pid7.log")

	f.Fuzz(func(t *testing.T, output string) {
		var e evidence
		for line := range strings.SplitSeq(output, "\n") {
			e.note(line)
		}

		if text, _, isDamaged := e.memory(); (text != "" || isDamaged) && !strings.Contains(output, outOfMemory) {
			t.Errorf("the memory error %q is not in the output", text)
		}

		suspect := strings.Fields(strings.ReplaceAll(e.hint(), `\n`, " ")) // it may span lines that were joined
		if len(suspect) > 0 && !strings.Contains(output, suspect[0]) {
			t.Errorf("%q is not in the output", e.hint())
		}
	})
}
