//go:build unix

package main

import (
	"context"
	"encoding/json"
	"errors"
	"log"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/klamm/klamm/internal/testing/launcher"
	"github.com/klamm/klamm/interop/broker/platform/business"
)

// The shop's programs. Each runs in a process of its own, so that it can be killed.
const (
	application = "application"
	worker      = "worker"
)

// accessFile has the business.Access of the programs, in the site's directory.
const accessFile = "access.json"

// startPrograms starts the shop's programs at a site.
func (s *site) startPrograms() error {
	self, err := os.Executable()
	if err != nil {
		return err
	}

	access, _ := json.Marshal(s.shopAccess()) // only strings
	if err := os.WriteFile(s.Path(accessFile), access, 0o600); err != nil {
		return err
	}

	for _, name := range []string{application, worker} {
		p := &launcher.Process{Args: []string{self, "-program", name, s.Dir}, Log: s.Path(name + ".log")}
		s.programs = append(s.programs, p)
		err = errors.Join(err, p.Start())
	}

	return err
}

// killPrograms leaves their local state where it is.
func (s *site) killPrograms() {
	for _, p := range s.programs {
		p.Kill()
	}
	s.programs = nil
}

// runProgram is the main function of a program at the site in dir.
func runProgram(name, dir string) {
	var access business.Access
	text, err := os.ReadFile(filepath.Join(dir, accessFile))
	if err == nil {
		err = json.Unmarshal(text, &access)
	}
	if err != nil {
		log.Fatal(err)
	}

	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()

	business.Supervise(ctx, func(ctx context.Context) error {
		if name == worker {
			return business.RunWorker(ctx, access)
		}
		return business.RunApplication(ctx, access, filepath.Join(dir, "application-state"))
	})
}
