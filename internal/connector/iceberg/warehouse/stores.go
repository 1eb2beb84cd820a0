package warehouse

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connecttls"
	"github.com/klamm/klamm/internal/security/aws"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

// TLSNames names the keys for the connections to stores and catalogs.
func TLSNames() connecttls.Names { return connecttls.Names{Prefix: "klamm."} }

// stores opens the store of each location on first use.
type stores struct {
	checkPath  func(string) error
	web        *http.Client
	properties map[string]string
	// home is the warehouse, or the table's location if there is a lease. It may be empty.
	home address
	// lease is nil unless a catalog says how to reach the files.
	lease *lease

	mu     sync.Mutex // guards opened
	opened map[storeID]openedStore
}

// storeID names a bucket, and the prefix for which a catalog has issued credentials. For a directory, prefix is its root.
type storeID struct {
	kind                 kind
	bucket, host, prefix string
}

type openedStore struct {
	store      objectstore.Store
	properties map[string]string
}

// Open returns the files that a connector may use. properties are its keys after [Prefix]. Open contacts no store.
func Open(env connect.Env, properties map[string]string) (*Files, error) {
	s := &stores{checkPath: env.CheckPath, properties: withoutEmpty(properties), opened: map[storeID]openedStore{}}
	s.home, _ = parseAddress(properties[KeyWarehouse]) // a REST catalog's warehouse may be any name

	config, err := TLSNames().Config(env)
	if err != nil {
		return nil, err
	}

	if config.RootCAs == nil && s.home.kind != onDisk {
		settings, err := aws.LoadSettings("")
		if err != nil {
			return nil, err
		}
		config.RootCAs = settings.Roots()
	}

	s.web = objectstore.NewHTTPClientWith(config)
	return &Files{stores: s}, nil
}

func (s *stores) use(ctx context.Context, location string, purpose objectstore.Operation, op operation) error {
	a, err := parseAddress(location)
	if err != nil {
		return fmt.Errorf("%s %.300q: %w", purpose, location, err)
	}
	if a.kind == onDisk {
		return s.useDirectory(a, purpose, op)
	}
	if s.lease == nil {
		return s.useBucket(a, "", s.properties, op)
	}

	return s.lease.use(ctx, func(grant *Grant) error {
		prefix, properties := grant.apply(s.properties, location)
		return s.useBucket(a, prefix, properties, op)
	})
}

func (s *stores) useBucket(a address, prefix string, properties map[string]string, op operation) error {
	id := storeID{kind: a.kind, bucket: a.bucket, host: a.host, prefix: prefix}
	store, err := s.open(id, properties, func() (objectstore.Store, error) { return openBucket(a, properties, s.web) })
	if err != nil {
		return fmt.Errorf("open the bucket %s: %w", a.bucket, err)
	}

	return op(objectstore.Timely{Store: store}, a.path)
}

func (s *stores) useDirectory(a address, purpose objectstore.Operation, op operation) error {
	if err := s.checkPath(filepath.FromSlash(a.path)); err != nil {
		return err
	}

	root, key := s.splitPath(a.path)
	if purpose == objectstore.Write {
		if err := s.prepareRoot(root); err != nil {
			return err
		}
	}

	// Only the home is kept, because imported files may be in any number of directories.
	var store objectstore.Store = objectstore.NewSharedDirectory(filepath.FromSlash(root))
	if root == s.home.path {
		store, _ = s.open(storeID{kind: onDisk, prefix: root}, nil, func() (objectstore.Store, error) { return store, nil })
	}
	return op(objectstore.Timely{Store: store}, key)
}

// splitPath returns the root of the store that has a local file, and the file's key. A store creates and removes directories only
// below its root, so a warehouse that is not mounted does not pass for an empty one.
func (s *stores) splitPath(name string) (root, key string) {
	if s.home.kind == onDisk {
		if key, ok := strings.CutPrefix(name+"/", strings.TrimSuffix(s.home.path, "/")+"/"); ok {
			return s.home.path, strings.TrimSuffix(key, "/")
		}
	}

	return path.Split(name)
}

// prepareRoot checks the root of a store, which gets the unfinished files.
// It creates the root if a catalog chose the table's location.
func (s *stores) prepareRoot(root string) error {
	if err := s.checkPath(filepath.Clean(root)); err != nil {
		return err
	}

	if s.lease == nil {
		return nil
	}
	return os.MkdirAll(filepath.Clean(root), 0o777)
}

// open returns the store that was opened with the same properties, or else a new one.
func (s *stores) open(
	id storeID, properties map[string]string, open func() (objectstore.Store, error),
) (objectstore.Store, error) {
	s.mu.Lock()
	known, ok := s.opened[id]
	s.mu.Unlock()

	if ok && maps.Equal(known.properties, properties) {
		return known.store, nil
	}

	store, err := open()
	if err != nil {
		return nil, err
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	s.opened[id] = openedStore{store: store, properties: properties}
	return store, nil
}

func (s *stores) readerProperties() map[string]string {
	properties := s.properties
	if s.lease != nil {
		_, properties = s.lease.current().apply(properties, s.lease.location)
	}

	found := map[string]string{}
	for _, key := range []string{keyEndpoint, keyPathStyle, keyRegion, keyGoogleEndpoint} {
		found[key] = properties[key]
	}

	// Readers have other defaults than ours.
	if s.home.kind == onS3 {
		found[keyRegion] = Region(properties)
	}
	if found[keyPathStyle] == "" && found[keyEndpoint] != "" {
		found[keyPathStyle] = "true"
	}
	return withoutEmpty(found)
}

func (s *stores) close() { s.web.CloseIdleConnections() }

func withoutEmpty(properties map[string]string) map[string]string {
	set := map[string]string{}
	for key, value := range properties {
		if value != "" {
			set[key] = value
		}
	}

	return set
}
