package queue

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/queues"
	"github.com/klamm/klamm/internal/client/subjects"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/kafka/identity"
	"github.com/klamm/klamm/internal/kafka/sharemember"
	"github.com/klamm/klamm/internal/process/child"
)

const (
	// exitReject is EX_DATAERR of sysexits.h: the input was wrong.
	exitReject  = 65
	maxParallel = 1000
	// maxKeyBytes keeps a job's key within what every system allows for a variable.
	maxKeyBytes = 16 << 10
)

func work(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "work NAME -- COMMAND...", Short: "Run a command for each job of a queue", Args: app.AtLeast("NAME", "COMMAND"),
		Long: `Run a command for each job, with the job and a newline on its standard input. It may take any time.
Exit code 0 finishes the job, 65 makes it dead at once, and any other has it tried again later.
A dead job keeps the exit code and the last line of errors as its reason.

The command gets KLAMM_JOB_QUEUE, KLAMM_JOB_ID, KLAMM_JOB_ATTEMPT, KLAMM_JOB_SENT_AT and KLAMM_JOB_KEY, and a header
such as trace-id as KLAMM_JOB_HEADER_TRACE_ID. A job can run twice after a crash, and then has the same id.
Ctrl-C takes no more jobs, and waits for those that run.`,
		Example: `  klamm queue work emails -- ./send-email
  klamm queue work images --parallel 8 --job-timeout 10m -- sh -c 'read -r file; convert "$file" "$file.png"'`,
		ValidArgsFunction: app.CompleteOnce(completeQueues(a)),
	}
	parallel := c.Flags().Int("parallel", 1, "how many jobs run at a time")
	count := c.Flags().Uint32P("count", "n", 0, "stop after this many attempts")
	untilEmpty := c.Flags().Bool("until-empty", false, "stop once no job can be delivered; delayed jobs and retries stay")
	raw := c.Flags().Bool("raw", false, "add no newline to a job")
	decode := c.Flags().Bool("decode", false, "turn each job into JSON with its schema")
	a.RegistryFlag(c)
	timeout := app.DurationFlag(c, "job-timeout", 0, "kill a command after this time, and count that as a failure")

	c.RunE = func(c *cobra.Command, args []string) error {
		if *parallel < 1 || *parallel > maxParallel {
			return app.Usage(c, "--parallel %d: expected 1 to %d; start another worker for more", *parallel, maxParallel)
		}
		if _, err := exec.LookPath(args[1]); err != nil { // before it costs any job an attempt
			return app.Usage(c, "%v; for a line of the shell, write: -- sh -c 'LINE'", err)
		}

		h := &handler{app: a, command: args[1:], raw: *raw, timeout: *timeout}
		if *decode {
			registry, err := a.Registry(c)
			if err != nil {
				return err
			}
			h.decoder = registry.NewDecoder(false, true)
		}

		o := queues.WorkOptions{Parallel: *parallel, Limit: int64(*count), UntilEmpty: *untilEmpty, Note: h.say}
		return h.work(c, args[0], o)
	}
	return c
}

// handler gives jobs to a command.
type handler struct {
	app     *app.App
	command []string
	raw     bool
	decoder *subjects.Decoder // may be nil
	timeout time.Duration

	output   sync.Mutex // guards the app's writers
	omission sync.Once  // reports the first header that a command does not get
}

func (h *handler) work(c *cobra.Command, name string, o queues.WorkOptions) error {
	ctx := c.Context()
	cl, err := h.app.Client(ctx, c, sharemember.ClientOption())
	if err != nil {
		return err
	}
	defer cl.Close()

	if err := queues.Check(ctx, cl, name); err != nil {
		return err
	}

	defer context.AfterFunc(ctx, func() { h.say("stopping once the running jobs have ended") })()
	o.Handle = func(job *kgo.Record) (sharemember.Verdict, error) { return h.run(ctx, job) }
	tally, err := queues.Work(ctx, cl, name, o)

	summary := humanize.Count(tally.Done, "job") + " done"
	if failed := tally.Failed + tally.Rejected; failed > 0 {
		summary += ", " + humanize.Count(failed, "attempt") + " failed"
	}
	if tally.Lost > 0 {
		summary += ", " + humanize.Count(tally.Lost, "result") + " not stored"
	}
	if o.UntilEmpty && err == nil && ctx.Err() == nil {
		summary += leftText(ctx, cl, name)
	}
	h.say("%s", summary)

	return err
}

// leftText returns a clause about the jobs that a queue could not deliver, or "" if it has none.
func leftText(ctx context.Context, cl *client.Client, name string) string {
	d, _ := queues.Describe(ctx, cl, name) // a worker need not be allowed that

	switch {
	case d.Delayed == nil:
		return "; delayed jobs may be left"
	case d.Paused:
		return "; the queue is paused, with " + jobsText(d)
	case client.Deref(d.Waiting) > 0:
		return "; the queue has " + jobsText(d)
	case *d.Delayed > 0:
		return "; " + humanize.Count(*d.Delayed, "delayed job") + " left"
	}
	return ""
}

// run runs the command for one job. It fails only for what would happen to every job, such as a command that cannot start.
// A command that has started outlasts the context working.
func (h *handler) run(working context.Context, job *kgo.Record) (sharemember.Verdict, error) {
	input, err := h.awaitInput(working, job)
	if _, isInvalid := errors.AsType[*subjects.RecordError](err); isInvalid {
		h.say("job %s is dead: %v", queues.JobID(job), err)
		sharemember.SetReason(job, err.Error())
		return sharemember.Reject, nil
	} else if err != nil {
		return sharemember.Release, err
	}

	ctx, cancel := context.WithTimeout(context.Background(), cmp.Or(h.timeout, math.MaxInt64))
	defer cancel()

	errorFile, finishErrors, err := captureLastLine(h.shared(h.app.Err))
	if err != nil {
		return sharemember.Release, failure.Input(err, "could not start %s", h.command[0])
	}

	cmd := exec.CommandContext(ctx, h.command[0], h.command[1:]...)
	cmd.Env = h.environment(job)
	cmd.Stdin = bytes.NewReader(input)
	cmd.Stdout, cmd.Stderr = h.shared(h.app.Out), errorFile
	cmd.WaitDelay = time.Second // a child of the command may keep its input open

	err = child.Run(cmd, "", func() {})
	lastError := finishErrors()
	if cmd.ProcessState == nil && !errors.Is(err, context.DeadlineExceeded) {
		return sharemember.Release, failure.Input(err, "could not start %s", h.command[0])
	}

	code := cmd.ProcessState.ExitCode()
	if code == 0 {
		return sharemember.Accept, nil
	}

	if code != exitReject && ctx.Err() != nil {
		err = fmt.Errorf("it was killed after %s", humanize.Duration(h.timeout))
	}
	sharemember.SetReason(job, strings.TrimSuffix(fmt.Sprintf("%v: %s", err, lastError), ": "))

	if code == exitReject {
		h.say("job %s is dead: %v", queues.JobID(job), err)
		return sharemember.Reject, nil
	}
	h.say("job %s failed in attempt %d: %v", queues.JobID(job), sharemember.Deliveries(job), err)
	return sharemember.Release, nil
}

// awaitInput keeps a job through an outage of the registry, because giving it back would cost it an attempt.
func (h *handler) awaitInput(ctx context.Context, job *kgo.Record) ([]byte, error) {
	pause := backoff.New(100*time.Millisecond, 5*time.Second)
	for first := true; ; first = false {
		input, err := h.input(job)
		_, isInvalid := errors.AsType[*subjects.RecordError](err)
		if err == nil || isInvalid || failure.From(err).Code == failure.CodeAuth {
			return input, err
		}

		if first {
			h.say("job %s waits for its schema: %s", queues.JobID(job), failure.From(err).Why)
		}
		if !pause.Wait(ctx) {
			return nil, err
		}
	}
}

func (h *handler) input(job *kgo.Record) ([]byte, error) {
	input := job.Value
	if h.decoder != nil {
		ctx, cancel := context.WithTimeout(context.Background(), h.app.Timeout())
		defer cancel()

		decoded, err := h.decoder.Decode(ctx, job)
		if err != nil {
			return nil, err
		}
		input = decoded.Value
	}

	if h.raw || bytes.HasSuffix(input, []byte("\n")) {
		return input, nil
	}
	return append(slices.Clip(input), '\n'), nil
}

func (h *handler) environment(job *kgo.Record) []string {
	key := job.Key
	if len(key) > maxKeyBytes || bytes.IndexByte(key, 0) >= 0 {
		h.say("job %s gets no KLAMM_JOB_KEY, because its key is binary or too long", queues.JobID(job))
		key = nil
	}

	headers, omitted := headerVariables(job.Headers)
	if len(omitted) > 0 {
		h.omission.Do(func() {
			h.say("job %s gets no variable for its header %.100q, which is binary, too long, or named like another; "+
				"from now on, only KLAMM_JOB_OMITTED_HEADERS counts such headers", queues.JobID(job), omitted[0])
		})
	}

	// A worker that runs as a job must not pass the headers of that job on.
	isHeader := func(variable string) bool { return strings.HasPrefix(variable, headerPrefix) }
	inherited := slices.DeleteFunc(slices.Clone(h.app.Environ), isHeader)

	who := identity.Of(job)
	return slices.Concat(inherited, headers, []string{
		"KLAMM_JOB_OMITTED_HEADERS=" + strconv.Itoa(len(omitted)),
		"KLAMM_JOB_QUEUE=" + job.Topic,
		"KLAMM_JOB_ID=" + who.ID,
		"KLAMM_JOB_SENT_AT=" + strconv.FormatInt(who.Origin.Time, 10),
		"KLAMM_JOB_ATTEMPT=" + strconv.Itoa(sharemember.Deliveries(job)),
		"KLAMM_JOB_KEY=" + string(key),
	})
}

func (h *handler) say(format string, args ...any) {
	h.output.Lock()
	defer h.output.Unlock()

	h.app.Say(format, args...)
}

// shared returns a writer that several commands can use. They inherit a file as it is.
func (h *handler) shared(w io.Writer) io.Writer {
	if file, ok := w.(*os.File); ok {
		return file
	}

	return lockedWriter{w, &h.output}
}

type lockedWriter struct {
	w  io.Writer
	mu *sync.Mutex
}

func (l lockedWriter) Write(data []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()

	return l.w.Write(data)
}
