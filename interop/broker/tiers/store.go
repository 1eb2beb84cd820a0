//go:build unix

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/klamm/klamm/internal/security/aws"
	"github.com/klamm/klamm/internal/storage/objectstore"
	"github.com/klamm/klamm/internal/testing/launcher"
)

// store is MinIO, SeaweedFS or Azurite on this machine.
type store struct {
	objectstore.Store
	process *launcher.Process
	address string
	options objectstore.Options
}

// newStore returns a store that is not running yet.
func newStore(name, dir string, port int) (s *store, err error) {
	s = &store{address: fmt.Sprint("127.0.0.1:", port)}
	s.process = &launcher.Process{
		Args: launcher.StoreCommand(name, filepath.Join(dir, name), port),
		Log:  filepath.Join(dir, name+".log"),
	}
	s.options = objectstore.Options{
		Prefix:      "tiers/",
		Bucket:      launcher.Bucket,
		Region:      launcher.Region,
		Endpoint:    "http://" + s.address,
		PathStyle:   true,
		Credentials: aws.Credentials{AccessKeyID: launcher.AccessKey, SecretAccessKey: launcher.SecretKey},
	}
	if name == azurite {
		s.options = azuriteOptions(s.address)
		s.process.IsFragile = true // it saves its list of blobs only every five seconds
	}

	s.Store, err = objectstore.Open(s.options)
	return s, err
}

// properties returns the lines with which brokers use the store.
func (s *store) properties() []string {
	if s.options.Cloud == objectstore.Azure {
		return azuriteProperties(s.options)
	}

	return append(launcher.StoreProperties(s.options.Endpoint), "rsm.config.key.prefix="+s.options.Prefix)
}

// awaitBucket creates the bucket if necessary, and waits until it works.
func (s *store) awaitBucket(ctx context.Context) error {
	if s.options.Cloud == objectstore.Azure {
		return s.awaitContainer(ctx)
	}

	admin, err := minio.New(s.address, &minio.Options{
		Creds:        credentials.NewStaticV4(launcher.AccessKey, launcher.SecretKey, ""),
		Region:       launcher.Region,
		BucketLookup: minio.BucketLookupPath,
		MaxRetries:   1,
	})
	if err != nil {
		return err
	}

	return launcher.Retry(ctx, func() error {
		_ = admin.MakeBucket(ctx, launcher.Bucket, minio.MakeBucketOptions{Region: launcher.Region}) // it may exist
		return errors.Join(objectstore.Check(ctx, s, "checks/suite")...)
	})
}

// checkAnswers expects that the store's answers are understood: those about objects, and those about a wrong setup.
func (s *store) checkAnswers(ctx context.Context, objects int) error {
	var keys []string
	for i := range objects {
		keys = append(keys, fmt.Sprintf("answers/%05d", i))
		if err := s.Put(ctx, keys[i], bytes.NewReader([]byte("0123")), 4); err != nil {
			return err
		}
	}
	listed, err := s.list(ctx, "answers/")
	if err != nil || !slices.Equal(listed, keys) {
		return errors.Join(err, fmt.Errorf("listed %d of %d objects", len(listed), len(keys)))
	}

	for _, c := range []struct{ got, want error }{
		{s.GetRange(ctx, keys[0], 2, make([]byte, 2)), nil},
		{s.GetRange(ctx, keys[0], 2, make([]byte, 3)), objectstore.ErrTooShort},
		{s.GetRange(ctx, keys[0], 9, make([]byte, 1)), objectstore.ErrTooShort},
		{s.GetRange(ctx, "answers/none", 0, make([]byte, 1)), objectstore.ErrNotFound},
		{s.Delete(ctx, "answers/none"), nil},
		{s.checkWith(ctx, func(o *objectstore.Options) { o.Credentials.AccessKeyID, o.Azure.Account = "other", "other" }),
			objectstore.ErrCredentials},
		{s.checkWith(ctx, func(o *objectstore.Options) { o.Credentials.SecretAccessKey, o.Azure.Key = "other", "b3RoZXI=" }),
			objectstore.ErrCredentials},
		{s.readOtherBucket(ctx), objectstore.ErrNoBucket},
	} {
		if !errors.Is(c.got, c.want) {
			return fmt.Errorf("got the error %v instead of %v", c.got, c.want)
		}
	}

	if s.options.Cloud == objectstore.Azure {
		return s.checkSignatures(ctx)
	}
	return nil
}

// checkWith returns what a check finds with changed options.
func (s *store) checkWith(ctx context.Context, change func(*objectstore.Options)) error {
	options := s.options
	change(&options)
	other, err := objectstore.Open(options)
	if err != nil {
		return err
	}
	return errors.Join(objectstore.Check(ctx, other, "checks/suite")...)
}

// readOtherBucket does not write, because SeaweedFS would create the bucket.
func (s *store) readOtherBucket(ctx context.Context) error {
	options := s.options
	options.Bucket = "other"
	other, err := objectstore.Open(options)
	if err == nil {
		_, err = other.Get(ctx, "answers/none", 1)
	}
	return err
}

func (s *store) list(ctx context.Context, prefix string) (keys []string, err error) {
	err = s.List(ctx, prefix, func(o objectstore.Object) error {
		keys = append(keys, o.Key)
		return nil
	})
	return keys, err
}

// checkUnchanged expects that a prefix has these keys. No key is ever written twice.
func (s *store) checkUnchanged(ctx context.Context, prefix string, before []string) error {
	after, err := s.list(ctx, prefix)
	if err == nil && !slices.Equal(before, after) {
		return fmt.Errorf("the objects were\n%s\nand are\n%s", strings.Join(before, "\n"), strings.Join(after, "\n"))
	}
	return err
}
