package node_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/storage/disk"
)

// readyz returns the status and the text of /readyz.
func readyz(t *testing.T, n *running) (int, string) {
	t.Helper()
	resp, err := http.Get("http://" + n.AdminAddr() + "/readyz")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(text)
}

func TestReadyzSaysWhatIsWrong(t *testing.T) {
	mem := disk.NewMem(1)
	mem.SetCapacity(64 << 20)
	n := boot(t, plan{dir: "data", disk: mem, overrides: []string{"log.dirs=data,second", "admin.listener=127.0.0.1:0"}})
	expect := func(status int, text string) {
		t.Helper()
		until(t, fmt.Sprintf("/readyz %d %q", status, text), func() bool {
			s, body := readyz(t, n)
			return s == status && strings.Contains(body, text)
		})
	}
	if status, text := readyz(t, n); status != 200 || text != "ok\n" {
		t.Errorf("%d %q", status, text)
	}
	c := dialRaw(t, n.addr)
	for _, topic := range []string{"a", "b"} { // one for each directory
		c.createTopic(topic, 1)
		c.put(topic, -1, plain(t, "x"))
	}
	filler, err := mem.Create("filler")
	if err != nil {
		t.Fatal(err)
	}
	_, free, _ := mem.Free("")
	if err := filler.Allocate(0, free, false); err != nil {
		t.Fatal(err)
	}
	expect(503, "the disk of log directory data is full (0 MB free)")
	if err := mem.Remove("filler"); err != nil {
		t.Fatal(err)
	}
	expect(200, "ok")
	mem.Fail(func(op disk.Op, path string) error {
		if op == disk.OpSync && strings.HasPrefix(path, "second/") {
			return disk.ErrIO
		}
		return nil
	})
	for _, topic := range []string{"a", "b"} {
		c.produce(topic, 1, 9, plain(t, "y"))
	}
	expect(503, "log directory second has failed")
	expect(503, "partitions that are offline: 1 of 2")
}
