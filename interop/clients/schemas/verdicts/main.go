// Verdicts reads the pairs that avro_pairs.py prints, and checks that Klamm gives each the same verdict.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"os"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/avro"
)

type pair struct {
	Reader, Writer json.RawMessage
	Compatible     bool
}

func main() {
	const shown = 10
	var total, compatible, failed int
	for d := json.NewDecoder(os.Stdin); d.More(); total++ {
		var p pair
		if err := d.Decode(&p); err != nil {
			log.Fatal(err)
		}
		if p.Compatible {
			compatible++
		}
		if err := p.check(); err != nil {
			if failed++; failed <= shown {
				fmt.Printf("FAIL avro-pair-%d: %v: reader %s, writer %s\n", total, err, p.Reader, p.Writer)
			}
		}
	}
	result := "ok"
	// Pairs that nearly all have one verdict would prove little.
	if failed > 0 || min(compatible, total-compatible) <= total/5 {
		result = "FAIL"
	}
	fmt.Printf("%s avro-verdicts: %d of %d equal Python's; %d pairs are compatible\n", result, total-failed, total, compatible)
}

func (p *pair) check() error {
	reader, err := avro.Parse(string(p.Reader), nil)
	if err != nil {
		return err
	}
	writer, err := avro.Parse(string(p.Writer), nil)
	if err != nil {
		return err
	}
	if breaking := schema.Breaking(reader.Changes(writer, schema.Options{})); p.Compatible != (len(breaking) == 0) {
		return fmt.Errorf("the pair is compatible=%t in Python, and has the breaking changes %v", p.Compatible, breaking)
	}
	return nil
}
