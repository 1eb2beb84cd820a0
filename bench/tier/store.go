//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/klamm/klamm/internal/security/aws"
	"github.com/klamm/klamm/internal/storage/objectstore"
	"github.com/klamm/klamm/internal/testing/launcher"
)

// store is MinIO on this machine, or a directory.
type store struct {
	objectstore.Store
	// properties are the lines with which a node uses it.
	properties []string
	server     *launcher.Process // nil for a directory
}

// startStore returns a store that works, which the caller must stop.
func startStore(ctx context.Context, dir string) (s *store, err error) {
	s = new(store)
	root := filepath.Join(dir, "store")
	switch *storeKind {
	case "directory":
		s.Store = objectstore.NewDirectory(root, "")
		s.properties = []string{objectstore.KeyEnable + "=true", objectstore.KeyRoot + "=" + root}
		return s, os.Mkdir(root, 0o700)
	case "minio":
		return s, s.startMinIO(ctx, root)
	}
	return nil, fmt.Errorf("-store: %q is not minio or directory", *storeKind)
}

func (s *store) startMinIO(ctx context.Context, root string) (err error) {
	o := objectstore.Options{
		Bucket:      launcher.Bucket,
		Region:      launcher.Region,
		Endpoint:    fmt.Sprint("http://127.0.0.1:", *port),
		PathStyle:   true,
		Credentials: aws.Credentials{AccessKeyID: launcher.AccessKey, SecretAccessKey: launcher.SecretKey},
	}
	s.properties = launcher.StoreProperties(o.Endpoint)
	if s.Store, err = objectstore.Open(o); err != nil {
		return err
	}

	if err := launcher.CheckFree(fmt.Sprint("127.0.0.1:", *port)); err != nil {
		return err
	}
	if out, err := exec.CommandContext(ctx, launcher.StoresScript, "install", "minio").CombinedOutput(); err != nil {
		return fmt.Errorf("install MinIO: %w: %s; -store directory needs none", err, out)
	}
	s.server = &launcher.Process{Args: launcher.StoreCommand("minio", root, *port)}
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
	return yield(s.server.Pid())
}

func (s *store) stop() {
	if s.server != nil {
		s.server.Kill()
	}
}

// clear deletes all objects. No node may run.
func (s *store) clear(ctx context.Context) error {
	return s.List(ctx, "", func(o objectstore.Object) error { return s.Delete(ctx, o.Key) })
}
