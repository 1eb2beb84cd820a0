//go:build unix

package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/queues"
	"github.com/klamm/klamm/internal/kafka/sharemember"
)

// jobOf returns a job: its kind and its number.
func jobOf(n int) string {
	kind := "quick"
	switch {
	case n%1000 == 1:
		kind = "failing"
	case n%1000 == 2:
		kind = "invalid"
	case n%2500 == 3:
		kind = "slow"
	case n%50 == 4:
		kind = "flaky"
	}

	return fmt.Sprint(kind, "-", n)
}

func isHopeless(job string) bool {
	return strings.HasPrefix(job, "failing") || strings.HasPrefix(job, "invalid")
}

// jobScript is the command of klamm queue work. Its arguments are the file of receipts, and the seconds of a slow job.
const jobScript = `read -r job
case $job-$KLAMM_JOB_ATTEMPT in
  failing-* | flaky-*-1) exit 1 ;;
  invalid-*) exit 65 ;;
  slow-*) sleep "$2" ;;
esac
echo "$job" >>"$1"`

// workInProcess does what klamm queue work does with jobScript, without a process for each job.
func workInProcess(bootstrap, file string) error {
	receipts, err := os.OpenFile(file, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	cl, err := connect(context.Background(), bootstrap, sharemember.ClientOption())
	if err != nil {
		return err
	}

	handle := func(job *kgo.Record) (sharemember.Verdict, error) {
		switch kind, _, _ := strings.Cut(string(job.Value), "-"); {
		case kind == "failing", kind == "flaky" && sharemember.Deliveries(job) == 1:
			return sharemember.Release, nil
		case kind == "invalid":
			return sharemember.Reject, nil
		case kind == "slow":
			time.Sleep(*slow)
		}

		_, err := fmt.Fprintf(receipts, "%s\n", job.Value)
		return sharemember.Accept, err
	}

	_, err = queues.Work(context.Background(), cl, name, queues.WorkOptions{Parallel: 50, Handle: handle, Note: log.Printf})
	return err
}
