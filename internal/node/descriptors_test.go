package node_test

import (
	"net"
	"os"
	"os/exec"
	"runtime"
	"testing"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// TestANodeNeedsNoDescriptorForEachPartition writes to more partitions than the process may have open files, while
// idle connections take most of these at both of their ends, and starts the node again and again.
func TestANodeNeedsNoDescriptorForEachPartition(t *testing.T) {
	const child = "KLAMM_TEST_FEW_FILES"
	if os.Getenv(child) == "" {
		if runtime.GOOS == "windows" {
			t.Skip("Windows has no such limit")
		}
		c := exec.Command("sh", "-c", `ulimit -n 200 && exec "$0" -test.run="^$1\$"`, os.Args[0], t.Name())
		c.Env = append(os.Environ(), child+"=1")
		if out, err := c.CombinedOutput(); err != nil {
			t.Errorf("%v\n%s", err, out)
		}
		return
	}
	const partitions = 250
	p := plan{dir: t.TempDir()}
	for round := range int64(3) {
		n := boot(t, p)
		r := dialRaw(t, n.addr)
		if round == 0 {
			r.createTopic("many", partitions)
		}
		var idle []net.Conn
		for range 75 {
			c, err := net.Dial("tcp", n.addr)
			if err != nil {
				t.Fatal(err)
			}
			idle = append(idle, c)
		}
		for i := range int32(partitions) {
			a := ask[*wire.ProduceResponse](r, produceRequest("many", i, -1, plain(t, "value")), 9).Responses[0].PartitionResponses[0]
			if a.ErrorCode != 0 || a.BaseOffset != round {
				t.Fatalf("round %d, partition %d: offset %d, %v %s; the node said:\n%s", round, i, a.BaseOffset, code.Error(a.ErrorCode), text(a.ErrorMessage), n.said)
			}
		}
		for _, c := range idle {
			c.Close()
		}
		n.stop(t)
	}
}
