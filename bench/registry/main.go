// Command registry compares the CPU time that Klamm's schema registry and Apicurio's spend on a lookup by id. It needs Linux,
// java, mvn and tar, and uses only 127.0.0.1.
//
//	go run ./bench/registry -klamm ./klamm
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/bench/internal/webserver"
	"github.com/klamm/klamm/internal/testing/launcher"
)

const (
	apicurioVersion = "2.3.1.Final"
	schemas         = 100
	connections     = 8
)

var (
	klamm    = flag.String("klamm", "./klamm", "the klamm binary")
	port     = flag.Int("port", 21800, "the first of four free ports")
	warmUp   = flag.Duration("warm-up", 40*time.Second, "how long Apicurio gets load before it is measured; Klamm gets a tenth")
	duration = flag.Duration("duration", 8*time.Second, "how long each registry is measured")
)

func main() {
	flag.Parse()
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "registry:", err)
		os.Exit(1)
	}
}

func run() error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	address, err := webserver.Addresses(*port, 4)
	if err != nil {
		return err
	}
	jar, err := installApicurio(ctx)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "klamm-bench-registry")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	c := launcher.Cluster{Broker: launcher.Klamm, Binary: *klamm, Dir: dir, Nodes: launcher.Loopback(dir, *port, 1)}
	c.Properties = []string{
		"klamm.services=registry", "klamm.registry.listeners=http://" + address[2],
		"transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1",
	}
	node, err := c.Prepare(ctx, c.Nodes[0])
	if err != nil {
		return err
	}
	ours, err := measure(ctx, "klamm", "http://"+address[2], *warmUp/10, node.Args...)
	if err != nil {
		return err
	}
	// Apicurio's defaults name other servers on this machine. It does not need them, so they point to itself.
	self := "http://" + address[3]
	java := []string{"java", "-Dquarkus.http.host=127.0.0.1", fmt.Sprint("-Dquarkus.http.port=", *port+3),
		"-Dquarkus.oidc.tenant-enabled=false", "-Dregistry.keycloak.url=" + self, "-Dregistry.tenant.manager.url=" + self,
		"-Dregistry.tenant.manager.auth.url=" + self, "-jar", jar}
	theirs, err := measure(ctx, "apicurio", self+"/apis/ccompat/v6", *warmUp, java...)
	if err != nil {
		return err
	}
	fmt.Printf("klamm/apicurio: %.3f\n", float64(ours)/float64(theirs))
	return nil
}

func installApicurio(ctx context.Context) (jar string, err error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(cache, "klamm-bench", "apicurio")
	name := filepath.Join(dir, "apicurio-registry-app-"+apicurioVersion)
	if _, err := os.Stat(name + ".ready"); err == nil {
		return name + "-runner.jar", nil
	}
	artifact := "-Dartifact=io.apicurio:apicurio-registry-app:" + apicurioVersion + ":tar.gz:all"
	for _, args := range [][]string{
		{"mvn", "-q", "-B", "dependency:copy", artifact, "-DoutputDirectory=" + dir},
		{"tar", "-xzf", name + "-all.tar.gz", "-C", dir},
	} {
		if out, err := exec.CommandContext(ctx, args[0], args[1:]...).CombinedOutput(); err != nil {
			return "", fmt.Errorf("%s: %w\n%s", args[0], err, out)
		}
	}
	return name + "-runner.jar", os.WriteFile(name+".ready", nil, 0o644)
}

// measure starts a registry, and prints and returns its CPU time per lookup.
func measure(ctx context.Context, name, url string, warmUp time.Duration, args ...string) (time.Duration, error) {
	server, err := webserver.Start(ctx, url+"/subjects", args...)
	if err != nil {
		return 0, err
	}
	defer server.Stop()

	urls, err := register(ctx, url)
	if err != nil {
		return 0, server.Failure(err)
	}

	load := func(d time.Duration) (int64, error) { return lookUp(ctx, urls, d) }
	perLookup, err := server.CPUPerRequest(load, warmUp, *duration)
	if err != nil {
		return 0, err
	}

	fmt.Printf("%s: %v of CPU per lookup\n", name, perLookup)
	return perLookup, nil
}

// register registers the schemas, and returns the URLs that look them up.
func register(ctx context.Context, url string) (urls []string, err error) {
	for i := range schemas {
		text := fmt.Sprintf(`{"type":"record","name":"Order%d","fields":[{"name":"id","type":"long"},{"name":"note","type":"string"}]}`, i)
		body, err := request(ctx, http.MethodPost, fmt.Sprintf("%s/subjects/s%d/versions", url, i), fmt.Appendf(nil, `{"schema":%q}`, text))
		if err != nil {
			return nil, err
		}
		var registered struct{ ID int }
		if err := json.Unmarshal(body, &registered); err != nil {
			return nil, err
		}
		urls = append(urls, fmt.Sprint(url, "/schemas/ids/", registered.ID))
	}
	return urls, nil
}

// lookUp requests the URLs in turn for a time, checks each answer, and returns how many it got.
func lookUp(ctx context.Context, urls []string, d time.Duration) (int64, error) {
	var count atomic.Int64
	group, ctx := errgroup.WithContext(ctx)
	end := time.Now().Add(d)
	for range connections {
		group.Go(func() error {
			for time.Now().Before(end) {
				i := count.Add(1) % schemas
				body, err := request(ctx, http.MethodGet, urls[i], nil)
				if err != nil {
					return err
				}
				if !bytes.Contains(body, fmt.Appendf(nil, `Order%d\"`, i)) {
					return fmt.Errorf("%s returned the wrong schema: %s", urls[i], body)
				}
			}
			return nil
		})
	}
	err := group.Wait()
	return count.Load(), err
}

func request(ctx context.Context, method, url string, body []byte) ([]byte, error) {
	return webserver.Request(ctx, method, url, "application/vnd.schemaregistry.v1+json", body)
}
