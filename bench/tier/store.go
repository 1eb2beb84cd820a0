//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"

	"github.com/klamm/klamm/internal/storage/objectstore"
	"github.com/klamm/klamm/internal/storage/s3"
)

// storesScript installs and runs MinIO.
const storesScript = "interop/internal/stores"

// store is MinIO on this machine, or a directory.
type store struct {
	objectstore.Store
	// properties are the lines with which a node uses it.
	properties []string
	server     *exec.Cmd // nil for a directory
}

// startStore returns a store that works, which the caller must stop.
func startStore(ctx context.Context, dir string) (s *store, err error) {
	s = &store{properties: []string{objectstore.KeyEnable + "=true"}}
	root := filepath.Join(dir, "store")
	switch *storeKind {
	case "directory":
		s.Store = objectstore.NewDirectory(root, "")
		s.properties = append(s.properties, objectstore.KeyRoot+"="+root)
		return s, os.Mkdir(root, 0o700)
	case "minio":
		return s, s.startMinIO(ctx, root)
	}
	return nil, fmt.Errorf("-store: %q is not minio or directory", *storeKind)
}

func (s *store) startMinIO(ctx context.Context, root string) (err error) {
	o := objectstore.Options{
		Bucket:      "klamm",
		Region:      "us-east-1",
		Endpoint:    fmt.Sprint("http://127.0.0.1:", *port),
		PathStyle:   true,
		Credentials: s3.Credentials{AccessKeyID: "klamm", SecretAccessKey: "klamm-test"},
	}
	s.properties = append(s.properties,
		"rsm.config.storage.s3.bucket.name="+o.Bucket,
		"rsm.config.storage.s3.region="+o.Region,
		"rsm.config.storage.s3.endpoint.url="+o.Endpoint,
		"rsm.config.storage.aws.access.key.id="+o.Credentials.AccessKeyID,
		"rsm.config.storage.aws.secret.access.key="+o.Credentials.SecretAccessKey)
	if s.Store, err = objectstore.Open(o); err != nil {
		return err
	}

	if err := checkFree(*port); err != nil {
		return err
	}
	if out, err := exec.CommandContext(ctx, storesScript, "install", "minio").CombinedOutput(); err != nil {
		return fmt.Errorf("install MinIO: %w: %s; -store directory needs none", err, out)
	}
	s.server = exec.Command(storesScript, "run", "minio", root, strconv.Itoa(*port))
	if err := s.server.Start(); err != nil {
		return err
	}

	works := func() error { return errors.Join(objectstore.Check(ctx, s, "checks/bench")...) }
	if err := await(ctx, works); err != nil {
		s.stop()
		return err
	}
	return nil
}

// yield gives all threads of the server the lowest priority.
func (s *store) yield() error {
	if s.server == nil {
		return nil
	}
	return yield(s.server.Process.Pid)
}

func (s *store) stop() {
	if s.server != nil {
		_ = s.server.Process.Kill()
		_ = s.server.Wait()
	}
}

// clear deletes all objects. No node may run.
func (s *store) clear(ctx context.Context) error {
	return s.List(ctx, "", func(o objectstore.Object) error { return s.Delete(ctx, o.Key) })
}
