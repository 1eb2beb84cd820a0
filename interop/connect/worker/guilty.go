//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
)

// guilty has sinks harm the JVMs of two workers in several ways. Only they may stay failed, and a pipeline must go on.
func (s *suite) guilty(ctx context.Context) error {
	p := s.newPipeline("guilty")
	p.more = "," + javaTransform

	var workers []*worker
	for number := range 2 {
		w, err := s.startWorker(ctx, klamm, p.name, number, s.javaKeys("bare")...)
		if err != nil {
			return err
		}
		defer w.Kill()
		workers = append(workers, w)
	}
	if err := p.create(ctx, workers[0], 2000); err != nil {
		return err
	}

	const ends = "keeps ending the JVM"
	faults := []struct{ by, want string }{
		{"heap", ends + " && -Xmx && Java heap space"},
		{"exit", ends + " && exit status 0"},
		{"halt", ends + " && exit status 3"},
		{"direct", "direct buffer memory"},
	}

	for i, fault := range faults {
		create := fmt.Sprintf(`PUT /connectors/%s/config {"connector.class": "FileStreamSink", "file": %q, "topics": %q,
			"transforms": "crash", "transforms.crash.type": "example.Crash", "transforms.crash.by": %[1]q}`,
			fault.by, p.out+"."+fault.by, p.name)
		err := workers[i%2].script(ctx,
			create, `"config"`,
			"GET /connectors/"+fault.by+"/status", "FAILED && klamm connect restart "+fault.by+" && "+fault.want,
		)
		if err == nil {
			err = p.flow(ctx, workers[0])
		}
		if err != nil {
			return fmt.Errorf("%s: %w", fault.by, err)
		}
	}

	err := workers[0].script(ctx,
		"POST /connectors/heap/restart?includeTasks=true", "202",
		"GET /connectors/heap/status", ends,
		`PATCH /connectors/exit/config {"transforms.crash.by": "nothing"}`, "200 ",
		"GET /connectors/exit/status", `"id":0,"state":"RUNNING"`,
		"GET /connectors/halt/status", ends,
	)
	return errors.Join(err, p.flow(ctx, workers[1]))
}

// flow requires that both connectors run, and copy more lines. They may repeat some.
func (p *pipeline) flow(ctx context.Context, w *worker) error {
	const runs = `"id":0,"state":"RUNNING"`
	err := w.script(ctx, "GET /connectors/"+p.name+"/status", runs, "GET /connectors/"+p.name+"-sink/status", runs)
	if err := errors.Join(err, p.grow(10)); err != nil {
		return err
	}

	_, err = p.copied(ctx)
	return err
}
