//go:build unix

package main

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/sas"

	"github.com/klamm/klamm/internal/storage/objectstore"
	_ "github.com/klamm/klamm/internal/storage/objectstore/azure" // registers its store
	"github.com/klamm/klamm/internal/testing/launcher"
)

// azurite is Microsoft's emulator of Azure Blob Storage.
const azurite = "azurite"

func azuriteOptions(address string) objectstore.Options {
	return objectstore.Options{
		Cloud:    objectstore.Azure,
		Prefix:   "tiers/",
		Bucket:   launcher.Bucket,
		Endpoint: "http://" + address + "/" + launcher.AccessKey,
		Azure: objectstore.AzureLogin{
			Account: launcher.AccessKey,
			Key:     base64.StdEncoding.EncodeToString([]byte(launcher.SecretKey)),
		},
	}
}

func azuriteProperties(o objectstore.Options) []string {
	return []string{
		objectstore.KeyEnable + "=true",
		objectstore.KeyAzureEndpoint + "=" + o.Endpoint,
		objectstore.KeyAzureContainer + "=" + o.Bucket,
		objectstore.KeyAzureAccount + "=" + o.Azure.Account,
		objectstore.KeyAzureKey + "=" + o.Azure.Key,
		"rsm.config.key.prefix=" + o.Prefix,
	}
}

func (s *store) containerClient() (*container.Client, error) {
	key, err := container.NewSharedKeyCredential(s.options.Azure.Account, s.options.Azure.Key)
	if err != nil {
		return nil, err
	}

	return container.NewClientWithSharedKeyCredential(s.options.Endpoint+"/"+s.options.Bucket, key, nil)
}

// awaitContainer creates the container if necessary, and waits until it works.
func (s *store) awaitContainer(ctx context.Context) error {
	admin, err := s.containerClient()
	if err != nil {
		return err
	}

	return launcher.Retry(ctx, func() error {
		_, _ = admin.Create(ctx, nil) // it may exist
		return errors.Join(objectstore.Check(ctx, s, "checks/suite")...)
	})
}

// checkSignatures logs in with a SAS that suffices, one that lacks a permission, and one that has expired.
func (s *store) checkSignatures(ctx context.Context) error {
	admin, err := s.containerClient()
	if err != nil {
		return err
	}

	all := sas.ContainerPermissions{Read: true, Write: true, List: true, Delete: true}
	for _, c := range []struct {
		permissions sas.ContainerPermissions
		lasts       time.Duration
		want        error
	}{
		{all, time.Hour, nil},
		{sas.ContainerPermissions{Read: true, Write: true, Delete: true}, time.Hour, objectstore.ErrDenied},
		{all, -time.Hour, objectstore.ErrCredentials},
	} {
		signed, err := admin.GetSASURL(c.permissions, time.Now().Add(c.lasts), nil)
		if err != nil {
			return err
		}

		got := s.checkWith(ctx, func(o *objectstore.Options) { o.Azure = objectstore.AzureLogin{SAS: signed} })
		if !errors.Is(got, c.want) {
			return fmt.Errorf("with a SAS for %s, got the error %v instead of %v", &c.permissions, got, c.want)
		}
	}
	return nil
}
